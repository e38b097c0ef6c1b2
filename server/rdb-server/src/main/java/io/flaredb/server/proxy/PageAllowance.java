package io.flaredb.server.proxy;

import io.flaredb.net.flow.Deadline;
import io.flaredb.rpc.memory.MemoryBudget;
import io.flaredb.server.cluster.ClusterClient;
import org.jspecify.annotations.Nullable;

/**
 * Limits the time and memory that one scan, count or batch get uses to fill its page from several
 * regions. A read that reaches a limit returns a shorter page instead of failing.
 *
 * <p>The steps of a read run sequentially, so the fields need no lock.
 */
final class PageAllowance implements ClusterClient.PageLimit {
    private final MemoryBudget budget;
    private final String user;
    private final Deadline deadline;
    private final int maxBytes;
    private MemoryBudget.@Nullable Reservation held;

    PageAllowance(MemoryBudget budget, String user, Deadline deadline, int maxBytes) {
        this.budget = budget;
        this.user = user;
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
        release();
        if (deadline.remainingNanos() < deadline.timeoutNanos() / 2) {
            return false;
        }
        held = heldBytes == 0 ? null : budget.tryReserveRequest(user, heldBytes, false);
        return heldBytes == 0 || held != null;
    }

    /** Returns the reserved memory to the budget. */
    void release() {
        if (held != null) {
            held.close();
        }
    }
}
