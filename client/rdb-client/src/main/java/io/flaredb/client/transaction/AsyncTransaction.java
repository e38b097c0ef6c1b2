package io.flaredb.client.transaction;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.ScanOptions;
import io.flaredb.client.VersionedEntry;
import io.flaredb.client.VersionedValue;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;

/**
 * The asynchronous form of {@link Transaction}, with the same limits. Reads may run concurrently,
 * and each sees the writes that were made before its call. Their futures complete on the client's
 * executor. Thread-safe.
 */
public interface AsyncTransaction extends TransactionWriter {
    /** See {@link Transaction#get}. */
    CompletableFuture<Optional<VersionedValue>> get(Bytes key);

    /** See {@link Transaction#batchGet}. */
    CompletableFuture<Map<Bytes, VersionedValue>> batchGet(Collection<Bytes> keys);

    /** Reads all entries of a range, in key order. */
    default CompletableFuture<List<VersionedEntry>> scan(KeyRange range) {
        return scan(range, ScanOptions.DEFAULT);
    }

    /** Reads the first {@code limit} entries of a range, in key order. */
    default CompletableFuture<List<VersionedEntry>> scan(KeyRange range, int limit) {
        return scan(range, ScanOptions.DEFAULT.withLimit(limit));
    }

    /** See {@link Transaction#scan(KeyRange, ScanOptions)}. */
    CompletableFuture<List<VersionedEntry>> scan(KeyRange range, ScanOptions options);
}
