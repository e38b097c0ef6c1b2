package io.flaredb.client.internal.recipe;

import io.flaredb.client.recipe.HeldLock;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentMap;
import java.util.concurrent.locks.ReentrantLock;
import org.jspecify.annotations.Nullable;

/**
 * The in-process state of one client's reentrant locks. Every hold and every attempt retains its
 * entry, and the last release removes it. Thread-safe.
 */
final class LocalLockTable {
    static final class LocalLock {
        /** Provides ownership, reentrancy and memory visibility. Only its owner sends requests. */
        final ReentrantLock mutex = new ReentrantLock(true);

        /** Accessed only by the owner of the mutex. */
        @Nullable HeldLock held;

        /** Accessed only in the map's atomic updates. */
        private int references;
    }

    private final ConcurrentMap<String, LocalLock> locks = new ConcurrentHashMap<>();

    LocalLock retain(String name) {
        return locks.compute(
                name,
                (key, existing) -> {
                    LocalLock lock = existing == null ? new LocalLock() : existing;
                    lock.references++;
                    return lock;
                });
    }

    void release(String name) {
        locks.computeIfPresent(name, (key, lock) -> --lock.references == 0 ? null : lock);
    }

    @Nullable LocalLock ownedByCurrentThread(String name) {
        LocalLock lock = locks.get(name);
        return lock != null && lock.mutex.isHeldByCurrentThread() ? lock : null;
    }

    int size() {
        return locks.size();
    }
}
