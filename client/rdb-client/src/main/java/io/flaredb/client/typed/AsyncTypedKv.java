package io.flaredb.client.typed;

import io.flaredb.client.AsyncCasKv;
import io.flaredb.client.CasResult;
import io.flaredb.client.Expiry;
import io.flaredb.client.IncrementResult;
import io.flaredb.client.ScanOptions;
import io.flaredb.client.watch.AsyncWatches;
import io.flaredb.client.watch.Watch;
import io.flaredb.client.watch.WatchObserver;
import io.flaredb.client.watch.WatchOptions;
import io.flaredb.net.flow.Futures;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.function.Supplier;

/**
 * The non-blocking form of {@link TypedKv}. Its futures behave like those of {@link AsyncCasKv},
 * and also report the failures of the codec. Immutable and thread-safe.
 *
 * @param <V> the type of the values
 */
public final class AsyncTypedKv<V> {
    private final AsyncCasKv cas;
    private final AsyncWatches watches;
    private final EntryMapper<V> mapper;

    AsyncTypedKv(AsyncCasKv cas, AsyncWatches watches, EntryMapper<V> mapper) {
        this.watches = watches;
        this.cas = cas;
        this.mapper = mapper;
    }

    /** See {@link TypedKv#get(String)}. */
    public CompletableFuture<Optional<TypedEntry<V>>> get(String key) {
        return map(
                () -> cas.get(mapper.encodeKey(key)),
                result -> result.map(stored -> mapper.entry(key, stored)));
    }

    /** See {@link TypedKv#batchGet(Collection)}. */
    public CompletableFuture<Map<String, TypedEntry<V>>> batchGet(Collection<String> keys) {
        return map(() -> cas.batchGet(mapper.encodeKeys(keys)), mapper::entries);
    }

    /** See {@link TypedKv#put(String, Object)}. */
    public CompletableFuture<Long> put(String key, V value) {
        return put(key, value, Expiry.none());
    }

    /** Like {@link #put(String, Object)}, but also sets or clears the key's expiry. */
    public CompletableFuture<Long> put(String key, V value, Expiry expiry) {
        return Futures.started(
                () -> cas.put(mapper.encodeKey(key), mapper.encode(key, value), expiry));
    }

    /** See {@link TypedKv#put(String, long, Object)}. */
    public CompletableFuture<CasResult> put(String key, long expectedVersion, V value) {
        return put(key, expectedVersion, value, Expiry.keep());
    }

    /** Like {@link #put(String, long, Object)}, but also sets or clears the key's expiry. */
    public CompletableFuture<CasResult> put(
            String key, long expectedVersion, V value, Expiry expiry) {
        return Futures.started(() ->
                cas.put(mapper.encodeKey(key), expectedVersion, mapper.encode(key, value), expiry));
    }

    /** See {@link TypedKv#update(String, Function)}. */
    public CompletableFuture<TypedEntry<V>> update(String key, Function<Optional<V>, V> change) {
        return update(key, change, Expiry.keep());
    }

    /** Like {@link #update(String, Function)}, but also sets or clears the key's expiry. */
    public CompletableFuture<TypedEntry<V>> update(
            String key, Function<Optional<V>, V> change, Expiry expiry) {
        return map(
                () -> cas.update(mapper.encodeKey(key), mapper.change(key, change), expiry),
                result -> mapper.entry(key, result));
    }

    /** See {@link TypedKv#increment(String, long)}. */
    public CompletableFuture<IncrementResult> increment(String key, long delta) {
        return increment(key, delta, Expiry.keep());
    }

    /** Like {@link #increment(String, long)}, but also sets or clears the key's expiry. */
    public CompletableFuture<IncrementResult> increment(String key, long delta, Expiry expiry) {
        return Futures.started(() -> cas.increment(mapper.encodeCounterKey(key), delta, expiry));
    }

    /** See {@link TypedKv#delete(String, long)}. */
    public CompletableFuture<CasResult> delete(String key, long expectedVersion) {
        return Futures.started(() -> cas.delete(mapper.encodeKey(key), expectedVersion));
    }

    /** See {@link TypedKv#delete(String)}. */
    public CompletableFuture<Boolean> delete(String key) {
        return Futures.started(() -> cas.delete(mapper.encodeKey(key)));
    }

    /** See {@link TypedKv#expire}. */
    public CompletableFuture<OptionalLong> expire(String key, Expiry expiry) {
        return Futures.started(() -> cas.expire(mapper.encodeKey(key), expiry));
    }

    /** See {@link TypedKv#count()}. */
    public CompletableFuture<Long> count() {
        return Futures.started(() -> cas.count(mapper.range()));
    }

    /**
     * Reads the entries of the view into memory, from a single point in time and up to the limit of
     * the options.
     */
    public CompletableFuture<List<TypedEntry<V>>> scan(ScanOptions options) {
        return scan("", "", options);
    }

    /**
     * Like {@link #scan(ScanOptions)}, between two keys. An empty bound selects the start or the
     * end of the view.
     */
    public CompletableFuture<List<TypedEntry<V>>> scan(
            String startInclusive, String endExclusive, ScanOptions options) {
        return map(
                () -> cas.scan(mapper.range(startInclusive, endExclusive), options),
                all -> all.stream().map(stored -> mapper.entry(stored, options)).toList());
    }

    /** See {@link TypedKv#watch(WatchOptions, WatchObserver)}. */
    public CompletableFuture<Watch> watch(
            WatchOptions options, WatchObserver<TypedEvent<V>> listener) {
        return Futures.started(
                () -> watches.watch(mapper.range(), options, mapper.adapt(listener)));
    }

    /** Unlike {@code thenApply} alone, does not wrap a failure in a {@code CompletionException}. */
    static <A, T> CompletableFuture<T> map(
            Supplier<CompletableFuture<A>> operation, Function<A, T> function) {
        return Futures.completeOn(Runnable::run, Futures.started(operation).thenApply(function));
    }
}
