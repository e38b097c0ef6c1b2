package io.flaredb.client.internal.retry;

import java.util.concurrent.TimeUnit;

/**
 * An additional backoff that grows with the duration of an outage. An ordinary failover gets none,
 * and a longer outage does not end with every client retrying ten times per second. Thread-safe.
 */
public final class OutageBackoff {
    private static final long FAILOVER_NANOS = TimeUnit.SECONDS.toNanos(2);
    private static final int OUTAGE_DIVISOR = 8;

    /** Allows an attempt at each replica within the shortest grace period of a lease. */
    public static final long MAX_NANOS = TimeUnit.SECONDS.toNanos(1);

    /** Failures that are further apart belong to different outages. */
    private static final long MAX_GAP_NANOS = 5 * MAX_NANOS;

    private volatile boolean failing;
    private long firstFailureNanos;
    private long lastFailureNanos;

    /** Records a failure, and returns a random delay for the next attempt. */
    public synchronized long onFailure(long nowNanos) {
        if (!failing || nowNanos - lastFailureNanos > MAX_GAP_NANOS) {
            failing = true;
            firstFailureNanos = nowNanos;
        }
        lastFailureNanos = nowNanos;
        long excessNanos = Math.max(0, nowNanos - firstFailureNanos - FAILOVER_NANOS);
        return Backoff.jitter(Math.min(MAX_NANOS, excessNanos / OUTAGE_DIVISOR));
    }

    /** Returns whether the failures have lasted longer than a failover. */
    synchronized boolean isProlonged() {
        return failing && lastFailureNanos - firstFailureNanos > FAILOVER_NANOS;
    }

    /** Ends the outage. */
    public void onSuccess() {
        if (failing) { // avoids a contended write for every operation
            failing = false;
        }
    }
}
