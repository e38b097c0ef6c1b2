package io.flaredb.server.admission;

import java.util.concurrent.atomic.AtomicLong;

/**
 * Bounds the memory of unsent responses or watch events across all connections. Responses
 * accumulate when a client stops reading or disappears without closing its connection. Thread-safe.
 */
public final class ResponseMemoryBudget {
    private final AtomicLong usedBytes = new AtomicLong();
    private final long maxBytes;

    /**
     * Creates a budget.
     *
     * @param maxBytes a soft limit: responses that are already being built may exceed it
     */
    public ResponseMemoryBudget(long maxBytes) {
        this.maxBytes = maxBytes;
    }

    public boolean hasCapacity() {
        return usedBytes.get() < maxBytes;
    }

    /** Returns whether half of the budget is in use. */
    public boolean isShort() {
        return usedBytes.get() >= maxBytes / 2;
    }

    public long usedBytes() {
        return usedBytes.get();
    }

    /** Counts memory, even beyond the limit. A negative size shrinks an earlier reservation. */
    public void reserve(long bytes) {
        usedBytes.addAndGet(bytes);
    }

    public void release(long bytes) {
        usedBytes.addAndGet(-bytes);
    }
}
