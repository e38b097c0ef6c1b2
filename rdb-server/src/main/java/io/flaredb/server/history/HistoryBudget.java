package io.flaredb.server.history;

import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;

/**
 * Limits the total memory of a store's {@link ChangeHistory change histories}. It evicts from the
 * largest history, so a busy region cannot take an equal share away from a quiet one. Thread-safe.
 */
public final class HistoryBudget {
    private final long maxBytes;
    private final AtomicLong usedBytes = new AtomicLong();
    private final Set<ChangeHistory> histories = ConcurrentHashMap.newKeySet();

    /** Creates a budget. The newest batch of changes may exceed it until the next one arrives. */
    public HistoryBudget(long maxBytes) {
        this.maxBytes = maxBytes;
    }

    /** Returns the approximate heap size of all histories in bytes. */
    public long usedBytes() {
        return usedBytes.get();
    }

    void register(ChangeHistory history) {
        histories.add(history);
    }

    void unregister(ChangeHistory history) {
        histories.remove(history);
    }

    void add(long bytes) {
        usedBytes.addAndGet(bytes);
    }

    /**
     * Evicts events until the histories fit. The caller must not hold the lock of a history.
     *
     * @param grown the history that has just grown. It keeps its newest batch, which its watchers
     *     cannot have read yet
     */
    void enforce(ChangeHistory grown) {
        while (usedBytes.get() > maxBytes) {
            ChangeHistory largest = grown;
            long largestBytes = 0;
            long secondBytes = 0;
            for (ChangeHistory history : histories) {
                long bytes = history.sizeBytes();
                if (bytes > largestBytes) {
                    largest = history;
                    secondBytes = largestBytes;
                    largestBytes = bytes;
                } else {
                    secondBytes = Math.max(secondBytes, bytes);
                }
            }
            // Small steps keep histories of similar size level with each other.
            long step = Math.max(largestBytes - secondBytes, largestBytes / 16 + 1);
            if (!largest.evict(Math.min(step, usedBytes.get() - maxBytes), largest == grown)) {
                return;
            }
        }
    }
}
