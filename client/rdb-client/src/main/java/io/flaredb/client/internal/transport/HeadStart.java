package io.flaredb.client.internal.transport;

import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;

/**
 * How long a new connection on a server's present route may take before the client tries other
 * routes. It is twice the time of the slowest recent probe that succeeded. With a fixed time, the
 * client would keep leaving a slow route, and would add handshakes to an overloaded server.
 * Thread-safe.
 */
final class HeadStart {
    static final long MIN_NANOS = TimeUnit.MILLISECONDS.toNanos(100);
    private static final long MAX_NANOS = TimeUnit.SECONDS.toNanos(3);
    private static final double HALF_LIFE_NANOS = TimeUnit.SECONDS.toNanos(10);

    private final LongSupplier nanoClock;
    private long peakNanos;
    private long recordedAtNanos;

    HeadStart(LongSupplier nanoClock) {
        this.nanoClock = nanoClock;
        this.recordedAtNanos = nanoClock.getAsLong();
    }

    synchronized void recordProbe(long durationNanos) {
        peakNanos = Math.min(MAX_NANOS, Math.max(nanos(), 2 * durationNanos));
        recordedAtNanos = nanoClock.getAsLong();
    }

    synchronized long nanos() {
        double halfLives = (nanoClock.getAsLong() - recordedAtNanos) / HALF_LIFE_NANOS;
        return Math.max(MIN_NANOS, (long) (peakNanos * Math.pow(0.5, halfLives)));
    }
}
