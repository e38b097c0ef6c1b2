package io.flaredb.server.proxy;

import io.flaredb.client.internal.store.ClusterClient;
import io.flaredb.net.flow.Deadline;
import io.flaredb.server.admission.MemoryBudget;

/**
 * Limits the time and memory that one scan, count or batch get uses to fill its page from several
 * regions. A read that reaches a limit returns a shorter page instead of failing.
 *
 * <p>The steps of a read run sequentially, so the fields need no lock.
 */
final class PageAllowance implements ClusterClient.PageLimit {
    private final MemoryBudget.Reservation memory;
    private final Deadline deadline;
    private final int maxBytes;

    PageAllowance(MemoryBudget.Reservation memory, Deadline deadline, int maxBytes) {
        this.memory = memory;
        this.deadline = deadline;
        this.maxBytes = maxBytes;
    }

    @Override
    public boolean fits(long sizeBytes) {
        return sizeBytes <= maxBytes;
    }

    /** A read may not continue after half of its timeout. */
    @Override
    public boolean tryContinue(long heldBytes) {
        memory.close();
        return deadline.remainingNanos() >= deadline.timeoutNanos() / 2
                && (heldBytes == 0 || memory.tryAdd(heldBytes));
    }

    /** Returns the reserved memory to the budget. */
    void release() {
        memory.close();
    }
}
