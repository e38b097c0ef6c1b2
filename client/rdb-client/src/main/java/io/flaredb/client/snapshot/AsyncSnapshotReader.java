package io.flaredb.client.snapshot;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.ScanOptions;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;

/**
 * The asynchronous form of {@link SnapshotReader}. Errors fail the future. A scan holds its whole
 * result in memory. Thread-safe.
 *
 * @param <V> the result of a get
 * @param <E> an entry of a scan
 */
public interface AsyncSnapshotReader<V, E> {
    /** Returns the value of a key, or empty if the key did not exist. */
    CompletableFuture<Optional<V>> get(Bytes key);

    /** Returns the values of those keys that existed. */
    CompletableFuture<Map<Bytes, V>> batchGet(Collection<Bytes> keys);

    /** Returns the first {@code limit} entries of a range, in key order. */
    CompletableFuture<List<E>> scan(KeyRange range, int limit);

    /** Returns the entries of a range that the options select. */
    CompletableFuture<List<E>> scan(KeyRange range, ScanOptions options);

    /** Returns the number of keys in a range. */
    CompletableFuture<Long> count(KeyRange range);
}
