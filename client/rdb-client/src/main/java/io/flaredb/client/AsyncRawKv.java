package io.flaredb.client;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;

/**
 * The non-blocking form of {@link RawKv}. Instances are thread-safe.
 *
 * <p>Methods do not throw. Instead, the future fails with the exception that the blocking method
 * would throw. Futures complete on the executor of {@link FlareDbOptions}. Cancelling a future does
 * not stop the operation. Concurrent operations may take effect in any order, even if one thread
 * started them.
 */
public interface AsyncRawKv {
    /** Sets the value of a key. See {@link RawKv#put}. */
    CompletableFuture<Void> put(Bytes key, Bytes value);

    /** Reads the value of a key. See {@link RawKv#get}. */
    CompletableFuture<Optional<Bytes>> get(Bytes key);

    /** Deletes a key. See {@link RawKv#delete}. */
    CompletableFuture<Void> delete(Bytes key);

    /** Deletes all keys in a range. See {@link RawKv#deleteRange}. */
    CompletableFuture<Void> deleteRange(KeyRange range);

    /**
     * Reads the first entries of a range. See {@link RawKv#scan(KeyRange, int)}. To continue, start
     * the next range at {@link Bytes#next()} of the last key.
     */
    CompletableFuture<List<KeyValue>> scan(KeyRange range, int limit);

    /**
     * Reads the entries of a range. Unlike {@link RawKv#scan(KeyRange, ScanOptions)}, this method
     * loads the entire result into an unmodifiable list within one timeout, so set a limit for a
     * large range. To continue a reverse scan, end the next range at the last key.
     */
    CompletableFuture<List<KeyValue>> scan(KeyRange range, ScanOptions options);

    /** Counts the keys in a range. See {@link RawKv#count}. */
    CompletableFuture<Long> count(KeyRange range);

    /** Reads several keys. See {@link RawKv#batchGet}. */
    CompletableFuture<Map<Bytes, Bytes>> batchGet(Collection<Bytes> keys);

    /** Writes several keys. See {@link RawKv#batchPut}. */
    CompletableFuture<Void> batchPut(Map<Bytes, Bytes> entries);
}
