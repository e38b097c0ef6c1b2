package io.flaredb.bench.load;

import java.util.concurrent.locks.LockSupport;

/** Interruptible waits with nanosecond resolution. */
public final class Sleeper {
    private Sleeper() {}

    /**
     * Waits until {@link System#nanoTime()} reaches {@code nanos}.
     *
     * @throws InterruptedException if the thread is interrupted
     */
    public static void until(long nanos) throws InterruptedException {
        for (long left = nanos - System.nanoTime(); left > 0; left = nanos - System.nanoTime()) {
            forNanos(left);
        }
    }

    /** Waits for approximately {@code nanos}. May return early. */
    static void forNanos(long nanos) throws InterruptedException {
        LockSupport.parkNanos(nanos);
        if (Thread.interrupted()) {
            throw new InterruptedException();
        }
    }
}
