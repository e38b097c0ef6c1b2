package io.flaredb.bench.load;

import java.util.concurrent.TimeUnit;

/**
 * The intended start times of the operations of a fixed-rate load.
 *
 * <p>Latency is measured from these times. Measuring from the actual start would omit the delay
 * that a slow response causes for the operations behind it (coordinated omission).
 *
 * @param originNanos the start time of the first operation, as a {@link Measurement#nanoTime()}
 *     value
 * @param endNanos the exclusive end of the schedule
 * @param perSecond the rate, at least 1
 */
record Schedule(long originNanos, long endNanos, int perSecond) {
    private static final long SECOND = TimeUnit.SECONDS.toNanos(1);

    /**
     * Returns an operation's start time. Each is computed independently, so rounding errors do not
     * accumulate.
     *
     * @param number the operation's zero-based index
     */
    long startNanos(long number) {
        long seconds = number / perSecond;
        long within = number % perSecond * SECOND / perSecond;
        return originNanos + seconds * SECOND + within;
    }

    /** Returns the number of operations that start before the end. */
    long operations() {
        long length = endNanos - originNanos;
        long whole = length / SECOND * perSecond;
        // Round up to the first operation that starts at or after the end.
        long rest = length % SECOND * perSecond;
        return whole + (rest + SECOND - 1) / SECOND;
    }
}
