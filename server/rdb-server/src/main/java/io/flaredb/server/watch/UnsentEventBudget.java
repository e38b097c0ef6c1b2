package io.flaredb.server.watch;

import java.util.concurrent.atomic.AtomicLong;

/** Counts the memory of the events that watch clients have not read yet. Thread-safe. */
public final class UnsentEventBudget {
    private final AtomicLong usedBytes = new AtomicLong();
    private final long maxBytes;

    public UnsentEventBudget(long maxBytes) {
        this.maxBytes = maxBytes;
    }

    /** Counts memory, even beyond the limit. A negative size releases it. */
    public void add(long sizeBytes) {
        usedBytes.addAndGet(sizeBytes);
    }

    public long usedBytes() {
        return usedBytes.get();
    }

    public boolean hasCapacity() {
        return usedBytes() < maxBytes;
    }

    /** Returns whether half of the budget is in use. */
    public boolean isShort() {
        return usedBytes() >= maxBytes / 2;
    }
}
