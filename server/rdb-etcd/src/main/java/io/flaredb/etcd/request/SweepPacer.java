package io.flaredb.etcd.request;

import java.util.function.LongSupplier;

/**
 * Pauses a sweep after each step for as long as the step took, so that the writes of clients keep
 * about half of the time. A stored deadline cannot do that, because it counts from the proposal of
 * the step. Confined to the thread that applies a region's log.
 */
final class SweepPacer {
    private static final long MAX_PAUSE_MILLIS = 1_000;

    private long storedMillis;
    private long pacedMillis;

    /** Returns when to propose the next step. Every write reports the stored deadline again. */
    long pace(long deadlineMillis, LongSupplier nowMillis) {
        if (deadlineMillis != storedMillis) {
            long now = nowMillis.getAsLong();
            storedMillis = deadlineMillis;
            pacedMillis =
                    Math.max(
                            deadlineMillis, now + Math.min(now - deadlineMillis, MAX_PAUSE_MILLIS));
        }
        return pacedMillis;
    }
}
