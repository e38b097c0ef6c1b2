package io.flaredb.server.admission;

import com.google.common.collect.MapMaker;
import io.flaredb.rpc.auth.CallerIdentity;
import java.util.Map;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;

/**
 * Bounds the memory of unsent responses or watch events across all connections. Responses
 * accumulate when a client stops reading or disappears without closing its connection. Thread-safe.
 */
public final class ResponseMemoryBudget {
    private final AtomicLong usedBytes = new AtomicLong();
    private final long maxBytes;
    private final @Nullable ResponseMemoryBudget parent;
    private final Map<String, ResponseMemoryBudget> byUser = new MapMaker().weakValues().makeMap();

    /**
     * Creates a budget.
     *
     * @param maxBytes a soft limit: responses that are already being built may exceed it
     */
    public ResponseMemoryBudget(long maxBytes) {
        this(maxBytes, null);
    }

    private ResponseMemoryBudget(long maxBytes, @Nullable ResponseMemoryBudget parent) {
        this.maxBytes = maxBytes;
        this.parent = parent;
    }

    /**
     * Returns a caller's view of this budget. If one user has exhausted the budget, the other users
     * together may still use a quarter of it.
     */
    public ResponseMemoryBudget shareOf(CallerIdentity caller) {
        return caller.userName().isEmpty() && caller.kind() != CallerIdentity.Kind.NODE
                ? this
                : byUser.computeIfAbsent(
                        caller.userName(), unused -> new ResponseMemoryBudget(maxBytes, this));
    }

    public boolean hasCapacity() {
        if (parent == null) {
            return usedBytes.get() < maxBytes;
        }
        return parent.hasCapacity()
                || parent.byUser.values().stream()
                        .anyMatch(other ->
                                other != this
                                        && parent.usedBytes() - other.usedBytes() < maxBytes / 4);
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
        if (parent != null) {
            parent.reserve(bytes);
        }
    }

    public void release(long bytes) {
        reserve(-bytes);
    }
}
