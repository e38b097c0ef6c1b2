package io.flaredb.server.rpc;

import java.util.concurrent.atomic.AtomicLong;

/**
 * Bounds the memory of unsent responses across all connections. Responses accumulate when a client
 * stops reading or disappears without closing its connection. Thread-safe.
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

    public void reserve(long bytes) {
        usedBytes.addAndGet(bytes);
    }

    public void release(long bytes) {
        usedBytes.addAndGet(-bytes);
    }
}
