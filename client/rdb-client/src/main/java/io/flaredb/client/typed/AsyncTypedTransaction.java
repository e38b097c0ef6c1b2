package io.flaredb.client.typed;

import io.flaredb.client.ScanOptions;
import io.flaredb.client.transaction.AsyncTransaction;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;

/**
 * The non-blocking form of {@link TypedTransaction}. Its futures behave like those of {@link
 * AsyncTransaction}. Thread-safe.
 *
 * @param <V> the type of the values
 */
public final class AsyncTypedTransaction<V> extends TypedTransactionWriter<V> {
    private final AsyncTransaction tx;

    AsyncTypedTransaction(AsyncTransaction tx, EntryMapper<V> mapper) {
        super(tx, mapper);
        this.tx = tx;
    }

    /** See {@link TypedTransaction#get}. */
    public CompletableFuture<Optional<TypedEntry<V>>> get(String key) {
        return AsyncTypedKv.map(
                () -> tx.get(mapper.encodeKey(key)),
                result -> result.map(stored -> mapper.entry(key, stored)));
    }

    /** See {@link TypedTransaction#batchGet}. */
    public CompletableFuture<Map<String, TypedEntry<V>>> batchGet(Collection<String> keys) {
        return AsyncTypedKv.map(() -> tx.batchGet(mapper.encodeKeys(keys)), mapper::entries);
    }

    /** See {@link TypedTransaction#scan(ScanOptions)}. */
    public CompletableFuture<List<TypedEntry<V>>> scan(ScanOptions options) {
        return scan("", "", options);
    }

    /** See {@link TypedTransaction#scan(String, String, ScanOptions)}. */
    public CompletableFuture<List<TypedEntry<V>>> scan(
            String startInclusive, String endExclusive, ScanOptions options) {
        return AsyncTypedKv.map(
                () -> tx.scan(mapper.range(startInclusive, endExclusive), options),
                all -> all.stream().map(stored -> mapper.entry(stored, options)).toList());
    }
}
