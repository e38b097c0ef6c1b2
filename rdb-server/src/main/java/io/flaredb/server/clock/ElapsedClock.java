package io.flaredb.server.clock;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.flaredb.rpc.TimeSource;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * Measures the time for which a store has been running, and ignores jumps of the monotonic clock.
 *
 * <p>Each reading is a sample. A gap of more than one second between two samples counts as 100 ms,
 * so a clock jump or a suspended machine cannot expire anything. A thread takes a sample every 100
 * ms from the first call of {@link #start}.
 */
public final class ElapsedClock implements AutoCloseable {
    private static final long SAMPLE_INTERVAL_NANOS = TimeUnit.MILLISECONDS.toNanos(100);
    private static final long MAX_GAP_NANOS = TimeUnit.SECONDS.toNanos(1);

    private final TimeSource source;

    @GuardedBy("this")
    private long lastSampleNanos;

    @GuardedBy("this")
    private long elapsedNanos;

    @GuardedBy("this")
    private @Nullable ScheduledExecutorService sampler;

    @GuardedBy("this")
    private boolean closed;

    /** Creates a clock at 0 without starting a thread. */
    public ElapsedClock(TimeSource source) {
        this.source = source;
        this.lastSampleNanos = source.nanoTime();
    }

    /** Returns the elapsed time in nanoseconds. It never decreases. */
    synchronized long nanos() {
        long sample = source.nanoTime();
        long gap = sample - lastSampleNanos;
        lastSampleNanos = sample;
        elapsedNanos += gap > MAX_GAP_NANOS ? SAMPLE_INTERVAL_NANOS : Math.max(0, gap);
        return elapsedNanos;
    }

    /** Starts the sampling thread, unless it is running or the clock is closed. */
    synchronized void start() {
        if (sampler == null && !closed) {
            sampler =
                    Executors.newSingleThreadScheduledExecutor(
                            Thread.ofPlatform().name("expiry-clock").daemon().factory());
            var _ =
                    sampler.scheduleWithFixedDelay(
                            this::nanos, 0, SAMPLE_INTERVAL_NANOS, TimeUnit.NANOSECONDS);
        }
    }

    /** Stops the sampling thread. Idempotent. */
    @Override
    public synchronized void close() {
        closed = true;
        if (sampler != null) {
            sampler.shutdownNow();
        }
    }
}
