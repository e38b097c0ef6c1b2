package io.flaredb.server.admission;

import io.flaredb.net.flow.Timer;
import io.flaredb.rpc.time.CoalescingTrigger;
import java.time.Duration;
import java.util.function.LongSupplier;

/**
 * Computes the delay of bulk writes while compaction falls behind. RocksDB would otherwise stop all
 * writes, including lease renewals, until its current job has ended. Thread-safe.
 */
final class CompactionBackpressure {
    private static final int SLOWDOWN_FILES = 28;
    private static final Duration DELAY_PER_FILE = Duration.ofMillis(15);

    /** The smallest congestion window then admits about 1 MiB per second. */
    private static final Duration MAX_DELAY = Duration.ofMillis(250);

    private static final Duration SAMPLE_INTERVAL = Duration.ofMillis(200);

    private final Runnable sample;
    private volatile long level0Files;

    /**
     * The number of files on level 0 is read on the timer's thread, because that takes a lock of
     * RocksDB.
     */
    CompactionBackpressure(LongSupplier files, Timer timer) {
        this.sample =
                new CoalescingTrigger(
                        task -> timer.after(SAMPLE_INTERVAL.toNanos(), task),
                        () -> level0Files = timer.isClosed() ? 0 : files.getAsLong());
    }

    long delayNanos() {
        sample.run();
        return Math.clamp(
                (level0Files - SLOWDOWN_FILES) * DELAY_PER_FILE.toNanos(), 0, MAX_DELAY.toNanos());
    }
}
