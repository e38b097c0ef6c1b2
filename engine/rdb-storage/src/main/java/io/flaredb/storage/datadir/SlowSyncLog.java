package io.flaredb.storage.datadir;

import java.nio.file.Path;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Logs the fsyncs of one log that take a second or longer, at most once per minute. Not
 * thread-safe; a {@link GroupSync} runs one fsync at a time.
 */
public final class SlowSyncLog {
    private static final long THRESHOLD_NANOS = TimeUnit.SECONDS.toNanos(1);
    private static final long INTERVAL_NANOS = TimeUnit.MINUTES.toNanos(1);

    private final Logger log;
    private final LongSupplier nanoClock;
    private long nextLogNanos;
    private long unlogged;

    public SlowSyncLog() {
        this(LoggerFactory.getLogger(SlowSyncLog.class), System::nanoTime);
    }

    SlowSyncLog(Logger log, LongSupplier nanoClock) {
        this.log = log;
        this.nanoClock = nanoClock;
        this.nextLogNanos = nanoClock.getAsLong();
    }

    /** Runs an fsync of a file in the directory, and logs it if it is slow. */
    public <E extends Exception> void run(Path directory, GroupSync.Sync<E> sync) throws E {
        long startNanos = nanoClock.getAsLong();
        sync.run();
        long now = nanoClock.getAsLong();
        if (now - startNanos < THRESHOLD_NANOS) {
            return;
        }
        if (now - nextLogNanos < 0) {
            unlogged++;
            return;
        }
        log.warn(
                "slow fsync in {}: took {} ms{}; check the load and the health of the disk",
                directory,
                TimeUnit.NANOSECONDS.toMillis(now - startNanos),
                unlogged == 0 ? "" : " (" + unlogged + " more since the previous warning)");
        nextLogNanos = now + INTERVAL_NANOS;
        unlogged = 0;
    }
}
