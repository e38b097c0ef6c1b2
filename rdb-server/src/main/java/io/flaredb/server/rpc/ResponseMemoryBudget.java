package io.flaredb.server.rpc;

import java.util.concurrent.atomic.AtomicLong;

/**
 * Bounds the memory of unsent responses across all connections. Responses accumulate when a client
 * stops reading or disappears without closing its connection. Thread-safe.
 */
final class ResponseMemoryBudget {
    private final AtomicLong usedBytes = new AtomicLong();
    private final long maxBytes;

    /**
     * Creates a budget.
     *
     * @param maxBytes a soft limit: responses that are already being built may exceed it
     */
    ResponseMemoryBudget(long maxBytes) {
        this.maxBytes = maxBytes;
    }

    boolean hasCapacity() {
        return usedBytes.get() < maxBytes;
    }

    void reserve(long bytes) {
        usedBytes.addAndGet(bytes);
    }

    void release(long bytes) {
        usedBytes.addAndGet(-bytes);
    }
}
