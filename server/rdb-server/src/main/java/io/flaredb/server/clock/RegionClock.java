package io.flaredb.server.clock;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.flaredb.kv.command.Outage;
import java.util.concurrent.TimeUnit;

/**
 * One replica's estimate of its region's time, in milliseconds.
 *
 * <p>The estimate is the last time that another leader logged, plus the time that has elapsed on
 * this store since the replica applied it. The entry was applied after it was stamped, so the
 * estimate can be behind that leader's clock but not ahead of it. A replica that becomes the leader
 * continues from its estimate. An election therefore does not restart a TTL.
 *
 * <p>Commands do not read this clock. {@code RegionPeer} stamps every proposal that needs the time.
 */
public final class RegionClock {
    private final ElapsedClock elapsed;

    /** Region time minus elapsed time, in nanoseconds. */
    @GuardedBy("this")
    private long offsetNanos;

    /** The last term that this replica is known to have led, or 0. */
    @GuardedBy("this")
    private long ownTerm;

    /** The highest time in the stored state and in the applied stamps. */
    @GuardedBy("this")
    private long loggedMillis;

    @GuardedBy("this")
    private long setbackMillis;

    @GuardedBy("this")
    private Outage lastOutage = Outage.NONE;

    /** Creates the clock of a replica. Call {@link #resetTo} before the replica starts. */
    public RegionClock(ElapsedClock elapsed) {
        this.elapsed = elapsed;
    }

    /** Returns the current region time, for example to compute the remaining time of a key. */
    public synchronized long nowMillis() {
        return TimeUnit.NANOSECONDS.toMillis(offsetNanos + elapsed.sample());
    }

    /** Returns the time for a log entry of a term that this replica leads. It is never 0. */
    public synchronized long stamp(long term) {
        beginTerm(term);
        elapsed.markUsed();
        return Math.max(1, nowMillis());
    }

    /** Records that this replica leads a term, which ends an outage. Idempotent. */
    public synchronized void beginTerm(long term) {
        if (term > ownTerm) {
            ownTerm = term;
            recordOutageSince(loggedMillis);
        }
    }

    /** Records that the region could not commit writes from a region time until now. */
    public synchronized void recordOutageSince(long startMillis) {
        long now = nowMillis();
        lastOutage = new Outage(now, Math.max(0, now - startMillis));
    }

    /** Returns the last election or stall that this replica has seen as the leader. */
    public synchronized Outage lastOutage() {
        return lastOutage;
    }

    /**
     * Follows the stamp of a committed entry, unless this clock made it. The clock may move
     * backwards, because the deadlines of another leader are relative to that leader's clock.
     */
    public synchronized void onApplied(long term, long stampMillis) {
        loggedMillis = Math.max(loggedMillis, stampMillis);
        if (term != ownTerm) {
            resetTo(loggedMillis);
        }
    }

    /**
     * Continues from the stored region time, at the start and after a snapshot install.
     *
     * @param storedMillis 0 if the region has never used its time
     */
    public synchronized void resetTo(long storedMillis) {
        if (storedMillis != 0) {
            elapsed.markUsed();
        }
        loggedMillis = storedMillis;
        long previousNanos = offsetNanos;
        offsetNanos = TimeUnit.MILLISECONDS.toNanos(storedMillis) - elapsed.sample();
        setbackMillis += TimeUnit.NANOSECONDS.toMillis(Math.max(0, previousNanos - offsetNanos));
    }

    /** Returns the total time that this clock has ignored, or by which it has been set back. */
    synchronized long lostMillis() {
        return setbackMillis + elapsed.ignoredMillis();
    }
}
