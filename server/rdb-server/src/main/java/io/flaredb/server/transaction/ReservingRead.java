package io.flaredb.server.transaction;

import io.flaredb.kv.transaction.Footprint;
import io.flaredb.proto.kv.TransactionPriority;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;

/**
 * A read that reserves its keys.
 *
 * @param sizeBytes the memory that the keys take from the budget
 * @param startNanos when the request arrived
 */
record ReservingRead(
        TransactionPriority priority,
        Footprint footprint,
        int sizeBytes,
        Semaphore budget,
        long startNanos,
        BooleanSupplier isCancelled) {
    private static final int MAX_WAIT_MILLIS = 10_000;
    private static final int RETRY_MILLIS = 1_000;

    long maxWaitNanos() {
        int millis = priority.getMaxWaitMs();
        return TimeUnit.MILLISECONDS.toNanos(
                millis <= 0 ? MAX_WAIT_MILLIS : Math.min(millis, MAX_WAIT_MILLIS));
    }

    /** Returns whether the leader has just ended the wait, so that the client will ask again. */
    boolean awaitsRetry(long nowNanos) {
        long overdueNanos = nowNanos - startNanos - TimeUnit.MILLISECONDS.toNanos(MAX_WAIT_MILLIS);
        return overdueNanos > 0 && overdueNanos < TimeUnit.MILLISECONDS.toNanos(RETRY_MILLIS);
    }

    long runStartNanos() {
        return startNanos
                - TimeUnit.MILLISECONDS.toNanos(Integer.toUnsignedLong(priority.getElapsedMs()));
    }
}
