package io.flaredb.it.load;

import java.time.Duration;
import java.util.concurrent.locks.LockSupport;

/**
 * Paces one thread at a fixed rate. A thread that falls behind catches up by at most one second.
 */
public final class Pacer {
    private static final long MAX_LAG_NANOS = 1_000_000_000L;

    private final long intervalNanos;
    private long nextNanos = System.nanoTime();

    /**
     * Creates a pacer.
     *
     * @param perSecond the number of steps per second; infinity means no limit
     */
    public Pacer(double perSecond) {
        intervalNanos = (long) (1e9 / perSecond);
    }

    /** Waits until the next step is due or the thread is interrupted. */
    public void await() {
        nextNanos = Math.max(nextNanos + intervalNanos, System.nanoTime() - MAX_LAG_NANOS);
        parkUntil(nextNanos);
    }

    /**
     * Sleeps for the duration of a fault or of a quiet period. Do not use this method to wait for a
     * condition.
     */
    public static void sleep(Duration duration) {
        parkUntil(System.nanoTime() + duration.toNanos());
    }

    private static void parkUntil(long deadlineNanos) {
        long remainingNanos = deadlineNanos - System.nanoTime();
        while (remainingNanos > 0 && !Thread.currentThread().isInterrupted()) {
            LockSupport.parkNanos(remainingNanos);
            remainingNanos = deadlineNanos - System.nanoTime();
        }
    }
}
