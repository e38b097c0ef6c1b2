package io.flaredb.server.history;

import java.util.Set;
import java.util.concurrent.CopyOnWriteArraySet;
import java.util.concurrent.atomic.AtomicLong;

/**
 * Limits the total memory of a store's {@link HistoryCache history caches}. It evicts from the
 * largest cache, so a busy region cannot take an equal share away from a quiet one. Thread-safe.
 */
final class HistoryCacheBudget {
    private final long maxBytes;
    private final AtomicLong usedBytes = new AtomicLong();
    private final Set<HistoryCache> caches = new CopyOnWriteArraySet<>();

    /** Creates a budget. The newest batch of changes may exceed it until the next one arrives. */
    HistoryCacheBudget(long maxBytes) {
        this.maxBytes = maxBytes;
    }

    /** Returns the approximate heap size of all caches in bytes. */
    long usedBytes() {
        return usedBytes.get();
    }

    void register(HistoryCache cache) {
        caches.add(cache);
    }

    void unregister(HistoryCache cache) {
        caches.remove(cache);
    }

    void add(long bytes) {
        usedBytes.addAndGet(bytes);
    }

    /**
     * Evicts events until the caches fit. The caller must not hold the lock of a cache.
     *
     * @param grown the cache that has just grown. It keeps its newest batch, which its watchers
     *     cannot have read yet
     */
    void enforce(HistoryCache grown) {
        while (usedBytes.get() > maxBytes) {
            HistoryCache largest = grown;
            long largestBytes = 0;
            long secondBytes = 0;
            for (HistoryCache cache : caches) {
                long bytes = cache.sizeBytes();
                if (bytes > largestBytes) {
                    largest = cache;
                    secondBytes = largestBytes;
                    largestBytes = bytes;
                } else {
                    secondBytes = Math.max(secondBytes, bytes);
                }
            }
            // Small steps keep caches of similar size level with each other.
            long step = Math.max(largestBytes - secondBytes, largestBytes / 16 + 1);
            if (!largest.evict(Math.min(step, usedBytes.get() - maxBytes), largest == grown)) {
                return;
            }
        }
    }
}
