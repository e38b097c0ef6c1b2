package io.flaredb.client.recipe;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.AsyncRawKv;
import io.flaredb.client.internal.text.StrictUtf8;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;

/**
 * The non-blocking form of {@link Recipes}. Its futures behave like those of {@link AsyncRawKv}.
 */
public interface AsyncRecipes {
    /** See {@link Recipes#lock(Bytes)}. */
    default AsyncDistributedLock lock(Bytes name) {
        return lock(name, Recipes.DEFAULT_TTL);
    }

    /** See {@link Recipes#lock(Bytes, Duration)}. */
    AsyncDistributedLock lock(Bytes name, Duration ttl);

    /** Like {@link #lock(Bytes)}, with a name in UTF-8. */
    default AsyncDistributedLock lock(String name) {
        return lock(StrictUtf8.encode("name", name));
    }

    /** Like {@link #lock(Bytes, Duration)}, with a name in UTF-8. */
    default AsyncDistributedLock lock(String name, Duration ttl) {
        return lock(StrictUtf8.encode("name", name), ttl);
    }

    /** See {@link Recipes#election(Bytes)}. */
    default AsyncElection election(Bytes name) {
        return election(name, Recipes.DEFAULT_TTL);
    }

    /** See {@link Recipes#election(Bytes, Duration)}. */
    AsyncElection election(Bytes name, Duration ttl);

    /** Like {@link #election(Bytes)}, with a name in UTF-8. */
    default AsyncElection election(String name) {
        return election(StrictUtf8.encode("name", name));
    }

    /** Like {@link #election(Bytes, Duration)}, with a name in UTF-8. */
    default AsyncElection election(String name, Duration ttl) {
        return election(StrictUtf8.encode("name", name), ttl);
    }

    /** See {@link Recipes#register(Bytes, Bytes)}. */
    default CompletableFuture<Registration> register(Bytes key, Bytes value) {
        return register(key, value, Recipes.DEFAULT_TTL);
    }

    /**
     * See {@link Recipes#register(Bytes, Bytes, Duration)}. Cancelling the future closes the
     * registration.
     */
    CompletableFuture<Registration> register(Bytes key, Bytes value, Duration ttl);

    /** See {@link Recipes#cache(Bytes)}. */
    default CompletableFuture<PrefixCache> cache(Bytes prefix) {
        return cache(prefix, Recipes.DEFAULT_CACHE_BYTES);
    }

    /** See {@link Recipes#cache(Bytes, long)}. Cancelling the future closes the cache. */
    CompletableFuture<PrefixCache> cache(Bytes prefix, long maxBytes);
}
