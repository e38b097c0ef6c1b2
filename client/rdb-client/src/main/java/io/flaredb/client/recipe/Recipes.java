package io.flaredb.client.recipe;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.AccessDeniedException;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.internal.text.StrictUtf8;
import java.time.Duration;

/**
 * Creates locks, leader elections, registrations and prefix caches in the CAS key space.
 *
 * <p>A lock or an election uses the key {@code name}, and queues its waiters in keys that start
 * with {@code name} and a zero byte. The caller needs read and write permission for the prefix
 * {@code name}. No key remains after the last user.
 */
public interface Recipes {
    /** The TTL of a lock, an election or a registration, unless the caller chooses another. */
    Duration DEFAULT_TTL = Duration.ofSeconds(10);

    /** The size limit of a cache, unless the caller chooses another: 64 MiB. */
    long DEFAULT_CACHE_BYTES = 64L << 20;

    /** Returns the lock with this name and the {@linkplain #DEFAULT_TTL default TTL}. */
    default DistributedLock lock(Bytes name) {
        return lock(name, DEFAULT_TTL);
    }

    /**
     * Returns the lock with this name. Sends no request.
     *
     * @param name between 1 and 4,000 bytes
     * @param ttl how long the lock outlives a holder that has crashed or lost its connection;
     *     between 1 s and 10 years. The client renews the lock automatically.
     * @throws InvalidRequestException if an argument is out of range
     */
    DistributedLock lock(Bytes name, Duration ttl);

    /** Like {@link #lock(Bytes)}, with a name in UTF-8. */
    default DistributedLock lock(String name) {
        return lock(StrictUtf8.encode("name", name));
    }

    /** Like {@link #lock(Bytes, Duration)}, with a name in UTF-8. */
    default DistributedLock lock(String name, Duration ttl) {
        return lock(StrictUtf8.encode("name", name), ttl);
    }

    /** Returns a reentrant lock with the {@linkplain #DEFAULT_TTL default TTL}. */
    default FlareDbLock reentrantLock(String name) {
        return reentrantLock(name, DEFAULT_TTL);
    }

    /**
     * Returns {@link #lock(String, Duration)} as a reentrant {@link
     * java.util.concurrent.locks.Lock}. All of a client's results for one name are interchangeable,
     * and use memory only while a thread holds or awaits the lock.
     */
    FlareDbLock reentrantLock(String name, Duration ttl);

    /** Returns the election with this name and the {@linkplain #DEFAULT_TTL default TTL}. */
    default Election election(Bytes name) {
        return election(name, DEFAULT_TTL);
    }

    /**
     * Returns the election with this name. Sends no request. The arguments have the same meaning as
     * in {@link #lock(Bytes, Duration)}.
     */
    Election election(Bytes name, Duration ttl);

    /** Like {@link #election(Bytes)}, with a name in UTF-8. */
    default Election election(String name) {
        return election(StrictUtf8.encode("name", name));
    }

    /** Like {@link #election(Bytes, Duration)}, with a name in UTF-8. */
    default Election election(String name, Duration ttl) {
        return election(StrictUtf8.encode("name", name), ttl);
    }

    /** Registers a key with the {@linkplain #DEFAULT_TTL default TTL}. */
    default Registration register(Bytes key, Bytes value) {
        return register(key, value, DEFAULT_TTL);
    }

    /**
     * Writes a key, replacing any value, and keeps it present until the registration is closed.
     * Returns when the write is durable. Each registration uses one lease and one watch.
     *
     * @param ttl how long the key outlives a process that has crashed or lost its connection;
     *     between 1 s and 10 years
     * @throws InvalidRequestException if an argument is out of range
     * @throws AccessDeniedException if the caller may not read and write the key
     * @throws RequestRejectedException if there are too many leases or watches
     * @throws UnavailableException if the client's timeout passes. The call is safe to retry. If it
     *     has written the key, the key expires.
     */
    Registration register(Bytes key, Bytes value, Duration ttl);

    /** Creates a cache with the {@linkplain #DEFAULT_CACHE_BYTES default size limit}. */
    default PrefixCache cache(Bytes prefix) {
        return cache(prefix, DEFAULT_CACHE_BYTES);
    }

    /**
     * Creates a cache of all keys that start with a prefix, and returns when it has loaded them.
     *
     * @param maxBytes the limit on the size of all keys and values, plus 128 bytes per entry. The
     *     cache fails if its entries outgrow the limit. A resync needs the same amount again.
     * @throws InvalidRequestException if the prefix is too long or the limit is not positive
     * @throws AccessDeniedException if the caller may not read the prefix
     * @throws RequestRejectedException if the entries exceed the limit, or a store rejects the
     *     watch
     * @throws UnavailableException if loading makes no progress within the client's timeout
     */
    PrefixCache cache(Bytes prefix, long maxBytes);

    /** Returns the non-blocking form of this interface. */
    AsyncRecipes async();
}
