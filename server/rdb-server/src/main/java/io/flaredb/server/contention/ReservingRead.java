package io.flaredb.server.contention;

import io.flaredb.proto.kv.TransactionPriority;
import io.flaredb.rpc.memory.MemoryBudget;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;

/**
 * A request that reserves the keys that it reads.
 *
 * @param mayWrite whether the user may write those keys
 * @param startNanos when the request arrived
 * @param checkTenure throws once the leader can no longer serve the request
 */
public record ReservingRead(
        TransactionPriority priority,
        String user,
        boolean mayWrite,
        MemoryBudget budget,
        long startNanos,
        BooleanSupplier isCancelled,
        Runnable checkTenure) {
    private static final int DEFAULT_WAIT_MILLIS = 10_000;

    boolean isExclusive() {
        return mayWrite && priority.getExclusive();
    }

    long maxWaitNanos() {
        int millis = priority.getMaxWaitMs();
        return TimeUnit.MILLISECONDS.toNanos(millis <= 0 ? DEFAULT_WAIT_MILLIS : millis);
    }

    long runStartNanos() {
        return startNanos
                - TimeUnit.MILLISECONDS.toNanos(Integer.toUnsignedLong(priority.getElapsedMs()));
    }
}
