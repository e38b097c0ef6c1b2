package io.flaredb.client.typed;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.VersionedValue;
import io.flaredb.client.recipe.CacheListener;
import io.flaredb.client.recipe.PrefixCache;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;

/**
 * A local copy of the keys of a {@link TypedKv}, which a watch keeps current. It has the guarantees
 * and errors of a {@link PrefixCache}. A value that cannot be decoded does not make the cache fail.
 * Thread-safe.
 *
 * @param <V> the type of the values
 */
public final class TypedCache<V> implements AutoCloseable {
    private final EntryMapper<V> mapper;
    private final PrefixCache cache;

    /**
     * Receives the changes of the cache, like a {@link CacheListener}.
     *
     * @param <V> the type of the values
     */
    @FunctionalInterface
    public interface Listener<V> {
        /** Reports an applied change. The entry is empty if the key was deleted or has expired. */
        void onChange(String key, Optional<TypedEntry<V>> entry);

        /** Reports that the cache has failed. {@link TypedCache#close} does not cause this call. */
        default void onError(Throwable error) {}
    }

    TypedCache(EntryMapper<V> mapper, PrefixCache cache) {
        this.mapper = mapper;
        this.cache = cache;
    }

    /** Returns the entry of a key without sending a request. It reports no TTL and no lease. */
    public Optional<TypedEntry<V>> get(String key) {
        return cache.get(mapper.encodeKey(key)).map(found -> mapper.entry(key, found));
    }

    /** Returns an immutable copy of all entries, in key order. */
    public List<TypedEntry<V>> entries() {
        return cache.entries().entrySet().stream()
                .map(each -> mapper.entry(each.getKey(), each.getValue()))
                .toList();
    }

    /** Waits until the cache has every acknowledged write. See {@link PrefixCache#sync}. */
    public void sync() {
        cache.sync();
    }

    /** The non-blocking form of {@link #sync}. */
    public CompletableFuture<Void> syncAsync() {
        return cache.syncAsync();
    }

    /** Returns false while the cache is reconnecting or reloading, and after it has failed. */
    public boolean isCurrent() {
        return cache.isCurrent();
    }

    /**
     * Registers a listener for all later changes. Register it before reading the entries, so that
     * no change is missed. The change of a key that is not UTF-8 is logged instead.
     */
    public void addListener(Listener<V> listener) {
        cache.addListener(new Adapter<>(mapper, Objects.requireNonNull(listener, "listener")));
    }

    /** Unregisters a listener. A callback that is in progress continues. */
    public void removeListener(Listener<V> listener) {
        cache.removeListener(new Adapter<>(mapper, listener));
    }

    /** Ends the cache's watch. Idempotent. */
    @Override
    public void close() {
        cache.close();
    }

    /** The adapters of one listener are equal, which lets the cache remove them. */
    private record Adapter<V>(EntryMapper<V> mapper, Listener<V> listener)
            implements CacheListener {
        @Override
        public void onChange(Bytes key, Optional<VersionedValue> entry) {
            listener.onChange(mapper.decodeKey(key), entry.map(found -> mapper.entry(key, found)));
        }

        @Override
        public void onError(Throwable error) {
            listener.onError(error);
        }
    }
}
