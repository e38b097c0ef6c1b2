package io.flaredb.server.clock;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.flaredb.rpc.time.TimeSource;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/**
 * Measures the time for which a store has been running, and ignores jumps of the monotonic clock.
 *
 * <p>A gap of more than one second between two samples counts as one {@link #SAMPLE_INTERVAL}, so a
 * clock jump or a suspended machine cannot expire anything.
 */
public final class ElapsedClock {
    /** The interval at which the store must call {@link #sample} while deadlines are near. */
    public static final Duration SAMPLE_INTERVAL = Duration.ofMillis(100);

    private static final long MAX_GAP_NANOS = TimeUnit.SECONDS.toNanos(1);

    private final TimeSource source;
    private volatile Runnable onUse = () -> {};
    private final CompletableFuture<Void> used = new CompletableFuture<>();

    @GuardedBy("this")
    private long lastSampleNanos;

    @GuardedBy("this")
    private long elapsedNanos;

    @GuardedBy("this")
    private long ignoredNanos;

    /** Creates a clock at 0. */
    public ElapsedClock(TimeSource source) {
        this.source = source;
        this.lastSampleNanos = source.nanoTime();
    }

    /**
     * Reads the monotonic clock and returns the elapsed time in nanoseconds. It never decreases.
     */
    public synchronized long sample() {
        long sample = source.nanoTime();
        long gap = sample - lastSampleNanos;
        lastSampleNanos = sample;
        if (gap > MAX_GAP_NANOS) {
            ignoredNanos += gap - SAMPLE_INTERVAL.toNanos();
            gap = SAMPLE_INTERVAL.toNanos();
        }
        elapsedNanos += Math.max(0, gap);
        return elapsedNanos;
    }

    /** Returns the total length of the gaps that this clock has ignored until now. */
    synchronized long ignoredMillis() {
        sample();
        return TimeUnit.NANOSECONDS.toMillis(ignoredNanos);
    }

    /**
     * Runs an action once, as soon as a region on the store uses region time. It must not block.
     */
    public void whenUsed(Runnable action) {
        used.thenRun(action);
    }

    /** Sets the action for every stamp that a replica creates or follows. It must not block. */
    public void onEachUse(Runnable action) {
        onUse = action;
    }

    void markUsed() {
        used.complete(null);
        onUse.run();
    }
}
