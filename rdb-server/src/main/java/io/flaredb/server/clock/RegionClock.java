package io.flaredb.server.clock;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.concurrent.TimeUnit;

/**
 * One replica's estimate of its region's time, in milliseconds.
 *
 * <p>The estimate is the last time that another leader logged, plus the time that has elapsed on
 * this store since the replica applied it. The entry was applied after it was stamped, so the
 * estimate can be behind that leader's clock but not ahead of it. A replica that becomes the leader
 * continues from its estimate. An election therefore neither restarts nor stops a TTL.
 *
 * <p>Commands do not read this clock. {@code RegionPeer} stamps every proposal that needs the time.
 */
public final class RegionClock {
    private final ElapsedClock elapsed;

    /** Region time minus elapsed time, in nanoseconds. */
    @GuardedBy("this")
    private long offsetNanos;

    /**
     * Creates the clock of a replica.
     *
     * @param loggedMillis the stored region time, or 0 if the region has never used it
     */
    public RegionClock(ElapsedClock elapsed, long loggedMillis) {
        this.elapsed = elapsed;
        resetTo(loggedMillis);
    }

    /** Returns the current region time, for example to compute the remaining time of a key. */
    public synchronized long nowMillis() {
        return TimeUnit.NANOSECONDS.toMillis(offsetNanos + elapsed.nanos());
    }

    /** Returns the time for a log entry, which is never 0. */
    public long stamp() {
        elapsed.start();
        return Math.max(1, nowMillis());
    }

    /**
     * Continues from a time that another leader logged or that a snapshot contained. The clock may
     * move backwards, because the deadlines of that leader are relative to its own clock.
     */
    public synchronized void resetTo(long loggedMillis) {
        if (loggedMillis != 0) {
            elapsed.start();
        }
        offsetNanos = TimeUnit.MILLISECONDS.toNanos(loggedMillis) - elapsed.nanos();
    }
}
