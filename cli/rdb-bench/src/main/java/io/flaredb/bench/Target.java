package io.flaredb.bench;

import io.flaredb.bytes.Bytes;
import java.util.Map;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;

/**
 * An asynchronous key-value store that a benchmark runs against.
 *
 * <p>Implementations must be thread-safe and follow these rules:
 *
 * <ul>
 *   <li>Operations must not block, because the load generator starts the next operation on the
 *       thread that completes a future.
 *   <li>A write completes only when it is as durable as the store is configured to make it.
 *   <li>A failed operation completes its future exceptionally instead of throwing.
 *   <li>Futures should complete on another thread. If they are always complete on return, the
 *       calling thread keeps issuing operations in a loop.
 * </ul>
 *
 * <p>A target implements only the operations that it supports. The default implementations fail.
 */
public interface Target extends AutoCloseable {
    /** Returns the name used in reports, for example {@code flaredb}. */
    String name();

    /** Writes a raw key unconditionally. */
    default CompletableFuture<?> put(Bytes key, Bytes value) {
        return unsupported();
    }

    /**
     * Preloads raw keys. This is neither measured nor atomic.
     *
     * @param entries at most 1,000 entries
     */
    default CompletableFuture<?> putAll(Map<Bytes, Bytes> entries) {
        return CompletableFuture.allOf(
                entries.entrySet().stream()
                        .map(entry -> put(entry.getKey(), entry.getValue()))
                        .toArray(CompletableFuture<?>[]::new));
    }

    /** Reads a raw key with linearizable consistency and returns whether it exists. */
    default CompletableFuture<Boolean> get(Bytes key) {
        return unsupported();
    }

    /** Reads a raw key from any replica, possibly stale, and returns whether it exists. */
    default CompletableFuture<Boolean> getStale(Bytes key) {
        return unsupported();
    }

    /**
     * Reads the version of a CAS key with linearizable consistency, or 0 if the key does not exist.
     * A store whose versions start at 0 must add 1.
     */
    default CompletableFuture<Long> version(Bytes key) {
        return unsupported();
    }

    /**
     * Writes a CAS key if its version is {@code expectedVersion}. Version 0 creates the key.
     *
     * @return the new version, which is positive, or empty on a version conflict
     */
    default CompletableFuture<OptionalLong> swap(Bytes key, long expectedVersion, Bytes value) {
        return unsupported();
    }

    /**
     * Scans raw keys and their values in key order.
     *
     * @param startInclusive the first key
     * @param limit the maximum number of entries, 1 to 1,000
     * @return the number of entries found
     */
    default CompletableFuture<Integer> scan(Bytes startInclusive, int limit) {
        return unsupported();
    }

    /**
     * Atomically moves 1 between two CAS keys that hold decimal numbers. Reads both keys
     * concurrently, and retries after a conflict.
     */
    default CompletableFuture<?> transfer(Bytes from, Bytes to) {
        return unsupported();
    }

    /** Allocates one timestamp. */
    default CompletableFuture<Long> timestamp() {
        return unsupported();
    }

    /** Writes a key that can be watched, unconditionally. */
    default CompletableFuture<?> putWatched(Bytes key, Bytes value) {
        return unsupported();
    }

    /**
     * Watches a prefix, and blocks until the watch is established.
     *
     * @param listener receives the key of each later {@link #putWatched}; it does not block
     */
    default Watcher watch(Bytes prefix, Consumer<Bytes> listener) {
        throw new IllegalStateException(name() + " does not support watches");
    }

    /** Creates a contender for a lock. May block. */
    default Contender contender(Bytes lock) {
        throw new IllegalStateException(name() + " does not support locks");
    }

    /** An established watch. */
    interface Watcher extends AutoCloseable {
        @Override
        void close();
    }

    /** One user of a lock. */
    interface Contender extends AutoCloseable {
        /** Waits for the lock and releases it immediately. */
        CompletableFuture<?> lockAndUnlock();

        /** Frees the contender's resources, if it has any. May block. */
        @Override
        default void close() {}
    }

    private <T> CompletableFuture<T> unsupported() {
        return CompletableFuture.failedFuture(
                new IllegalStateException(name() + " does not support this operation"));
    }

    /** Closes all connections. In-flight operations fail. */
    @Override
    void close();
}
