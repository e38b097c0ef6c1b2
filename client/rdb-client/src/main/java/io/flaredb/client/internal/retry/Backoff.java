package io.flaredb.client.internal.retry;

import java.util.concurrent.ThreadLocalRandom;

/**
 * Exponential backoff with jitter, which keeps operations that failed together from retrying
 * together.
 *
 * <p>Not thread-safe. An instance belongs to one operation, whose attempts start sequentially.
 */
public final class Backoff {
    private final long maxNanos;
    private long nextNanos;

    /**
     * Creates a backoff.
     *
     * @param initialNanos the upper bound of the first delay
     * @param maxNanos the upper bound of all delays
     */
    public Backoff(long initialNanos, long maxNanos) {
        this.nextNanos = initialNanos;
        this.maxNanos = maxNanos;
    }

    /**
     * Returns a random delay between half the current bound and the full bound, then doubles the
     * bound.
     */
    public long nextDelayNanos() {
        long bound = nextNanos;
        nextNanos = Math.min(maxNanos, bound * 2);
        return jitter(bound);
    }

    /** Returns a random value between half of a bound and the full bound. */
    public static long jitter(long bound) {
        return bound / 2 + ThreadLocalRandom.current().nextLong(bound / 2 + 1);
    }
}
