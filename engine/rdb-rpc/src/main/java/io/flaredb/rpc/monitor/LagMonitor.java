package io.flaredb.rpc.monitor;

import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;

/**
 * Measures how late a server's event loops run their tasks, because of load, CPU limits or garbage
 * collection. It probes one loop after the other, and ends with them. Thread-safe.
 */
public final class LagMonitor {
    private static final long INTERVAL_NANOS = TimeUnit.MILLISECONDS.toNanos(50);
    private static final long MAX_LAG_NANOS = TimeUnit.SECONDS.toNanos(1);

    /** A peak halves in about 7 s, so it is remembered from one collection to the next. */
    private static final int DECAY_DIVISOR = 200;

    private final ScheduledExecutorService loops;
    private volatile long dueNanos;
    private volatile long peakNanos;

    public LagMonitor(ScheduledExecutorService loops) {
        this.loops = loops;
        scheduleProbe();
    }

    /** Returns the recent peak, up to a second. It includes a delay that has not ended yet. */
    public int lagMillis() {
        return (int) TimeUnit.NANOSECONDS.toMillis(lagNanos());
    }

    private long lagNanos() {
        return Math.clamp(System.nanoTime() - dueNanos, peakNanos, MAX_LAG_NANOS);
    }

    private void scheduleProbe() {
        dueNanos = System.nanoTime() + INTERVAL_NANOS;
        loops.schedule(
                () -> {
                    long lag = lagNanos();
                    peakNanos = lag - lag / DECAY_DIVISOR;
                    scheduleProbe();
                },
                INTERVAL_NANOS,
                TimeUnit.NANOSECONDS);
    }
}
