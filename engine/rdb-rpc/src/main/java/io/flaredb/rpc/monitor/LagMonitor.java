package io.flaredb.rpc.monitor;

import io.flaredb.runtime.TickExecutor;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;

/**
 * Measures how late a server's event loops run their tasks, because of load, CPU limits or garbage
 * collection. It probes one loop after the other, less often while they are idle, and ends with
 * them. Thread-safe.
 */
public final class LagMonitor {
    private static final long INTERVAL_NANOS = TimeUnit.MILLISECONDS.toNanos(50);

    /** Pings and probes alone cause less progress per interval. */
    private static final long MAX_IDLE_PROGRESS = 10;

    private static final long MAX_LAG_NANOS = TimeUnit.SECONDS.toNanos(1);

    /** A peak halves in about 7 s, so it is remembered from one collection to the next. */
    private static final int DECAY_DIVISOR = 200;

    private final ScheduledExecutorService loops;
    private final LongSupplier progress;
    private volatile long dueNanos;
    private volatile long peakNanos;

    /** Starts the probes. The {@code progress} grows with the tasks that the loops run. */
    public LagMonitor(ScheduledExecutorService loops, LongSupplier progress) {
        this.loops = loops;
        this.progress = progress;
        scheduleProbe(INTERVAL_NANOS);
    }

    /** Returns the recent peak, up to a second. It includes a delay that has not ended yet. */
    public int lagMillis() {
        return (int) TimeUnit.NANOSECONDS.toMillis(lagNanos());
    }

    private long lagNanos() {
        return Math.clamp(System.nanoTime() - dueNanos, peakNanos, MAX_LAG_NANOS);
    }

    private void scheduleProbe(long delayNanos) {
        long intervals = Math.ceilDiv(delayNanos, INTERVAL_NANOS);
        long idleProgress = progress.getAsLong() + intervals * MAX_IDLE_PROGRESS;
        dueNanos = System.nanoTime() + delayNanos;
        loops.schedule(
                () -> {
                    long lag = lagNanos();
                    peakNanos = lag - intervals * lag / DECAY_DIVISOR;
                    boolean isIdle = lag < INTERVAL_NANOS && progress.getAsLong() < idleProgress;
                    scheduleProbe(
                            isIdle ? TickExecutor.untilNext(TickExecutor.TICK) : INTERVAL_NANOS);
                },
                delayNanos,
                TimeUnit.NANOSECONDS);
    }
}
