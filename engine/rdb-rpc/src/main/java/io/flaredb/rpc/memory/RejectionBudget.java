package io.flaredb.rpc.memory;

import java.util.concurrent.TimeUnit;

/**
 * Limits the rate at which a server rejects held calls, with a leaky bucket. Clients that have
 * short timeouts and no backoff would otherwise leave no time for any call to succeed. Thread-safe.
 */
final class RejectionBudget {
    static final int DEFAULT_PER_SECOND = 750 * Runtime.getRuntime().availableProcessors();

    private static final long BURST_NANOS = TimeUnit.SECONDS.toNanos(4);
    private static final long RESUME_INTERVAL_NANOS = TimeUnit.MILLISECONDS.toNanos(20);

    private final long nanosPerRejection;
    private long emptyAtNanos;
    private long nextResumeNanos;

    RejectionBudget(int perSecond, long nowNanos) {
        this.nanosPerRejection = TimeUnit.SECONDS.toNanos(1) / perSecond;
        this.emptyAtNanos = nowNanos;
        this.nextResumeNanos = nowNanos;
    }

    /** Counts a rejection. Returns false if its connection should not be read for a while. */
    synchronized boolean tryCharge(long nowNanos) {
        long levelNanos = Math.max(0, emptyAtNanos - nowNanos) + nanosPerRejection;
        emptyAtNanos = nowNanos + Math.min(levelNanos, BURST_NANOS);
        return levelNanos <= BURST_NANOS;
    }

    /** Lets paused connections resume one at a time. */
    synchronized boolean tryResume(long nowNanos) {
        if (nowNanos - nextResumeNanos < 0) {
            return false;
        }
        nextResumeNanos = nowNanos + RESUME_INTERVAL_NANOS;
        return true;
    }
}
