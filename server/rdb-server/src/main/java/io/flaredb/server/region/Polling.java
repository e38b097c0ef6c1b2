package io.flaredb.server.region;

import java.time.Duration;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;

/** Waits for conditions that are too rare to justify a notification from the apply thread. */
final class Polling {
    private static final long INTERVAL_NANOS = 1_000_000;

    private Polling() {}

    /** Returns false if the condition does not hold in time. */
    static boolean await(Duration timeout, BooleanSupplier condition) {
        long startNanos = System.nanoTime();
        while (!condition.getAsBoolean()) {
            if (System.nanoTime() - startNanos > timeout.toNanos()) {
                return false;
            }
            LockSupport.parkNanos(INTERVAL_NANOS);
        }
        return true;
    }
}
