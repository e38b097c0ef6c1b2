package io.flaredb.server.clock;

import com.google.common.math.LongMath;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.command.WallTime;
import io.flaredb.rpc.monitor.TimeBounds;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Lets a leader deduct from the TTLs of keys the time in which its {@link RegionClock} stood still.
 * Thread-safe.
 *
 * <p>That clock can have stood still before each term, and in each gap that the {@link
 * ElapsedClock} has ignored. Such a downtime is <i>settled</i> when the region has applied a later
 * stamp with a verified wall-clock time. Until then, a new TTL would be shortened with the old
 * ones. Its write therefore waits for a verified time, and finally makes the region forget the
 * downtime.
 */
public final class DowntimeTracker {
    /** The longest wait for a verified time, and for the deletion of overdue keys. */
    static final long MAX_WAIT_MILLIS = 3_000;

    /** Covers the rounding of the two clocks to milliseconds. */
    private static final long ROUNDING_MILLIS = 2;

    private final StoreClocks clocks;
    private final RegionClock clock;
    private final LongSupplier wallOffsetMillis;

    /** The last term in which the region has caught up with a downtime, or has had none. */
    private volatile long caughtUpTerm;

    @GuardedBy("this")
    private long term;

    @GuardedBy("this")
    private long termStartMillis;

    @GuardedBy("this")
    private long knownIgnoredMillis;

    /** The limit of the unsettled downtime, or 0 if there is none. */
    @GuardedBy("this")
    private long unsettledMillis;

    @GuardedBy("this")
    private long unsettledSinceMillis;

    /**
     * Creates the tracker of a replica.
     *
     * @param wallOffsetMillis supplies the applied {@link
     *     io.flaredb.storage.meta.RegionVariable#WALL_OFFSET}
     */
    public DowntimeTracker(StoreClocks clocks, RegionClock clock, LongSupplier wallOffsetMillis) {
        this.clocks = clocks;
        this.clock = clock;
        this.wallOffsetMillis = wallOffsetMillis;
    }

    /** Stamps an entry of a term that this replica leads. Returns null if the entry must wait. */
    public synchronized RaftCommand.@Nullable Stamped stamp(long leaderTerm, RaftCommand entry) {
        follow(leaderTerm);
        if (!clocks.logsWallTime().getAsBoolean()) {
            return new RaftCommand.Stamped(clock.stamp(leaderTerm), entry);
        }
        long beforeMillis = clock.nowMillis();
        TimeBounds wall = clocks.verifiedWallClock().get();
        long timeMillis = clock.stamp(leaderTerm);
        if (wall != null && wall.earliestMillis() > 0) {
            long latestMillis =
                    wall.latestMillis() + Math.max(0, timeMillis - beforeMillis) + ROUNDING_MILLIS;
            return new RaftCommand.Stamped(
                    timeMillis,
                    new WallTime(wall.earliestMillis(), latestMillis, unsettledMillis),
                    entry);
        }
        if (unsettledMillis == 0 || !entry.setsTtl()) {
            return new RaftCommand.Stamped(timeMillis, WallTime.UNKNOWN, entry);
        }
        return suspectsDowntime() && timeMillis - unsettledSinceMillis < MAX_WAIT_MILLIS
                ? null
                : new RaftCommand.Stamped(timeMillis, entry);
    }

    /** Notices a new term and an ignored gap. */
    @GuardedBy("this")
    private void follow(long leaderTerm) {
        long ignoredMillis = clocks.elapsed().ignoredMillis();
        if (leaderTerm > term) {
            term = leaderTerm;
            termStartMillis = clock.nowMillis();
            unsettledMillis = Long.MAX_VALUE;
            unsettledSinceMillis = termStartMillis;
            if (!suspectsDowntime()) {
                caughtUpTerm = term;
            }
        } else if (ignoredMillis > knownIgnoredMillis) {
            unsettledMillis =
                    LongMath.saturatedAdd(unsettledMillis, ignoredMillis - knownIgnoredMillis);
            unsettledSinceMillis = clock.nowMillis();
        }
        knownIgnoredMillis = ignoredMillis;
    }

    /** One clock suffices to make a request wait, but not to move a deadline. */
    @GuardedBy("this")
    private boolean suspectsDowntime() {
        long wallMillis = Math.max(0, clocks.ownWallClock().getAsLong());
        return new WallTime(wallMillis, wallMillis, unsettledMillis)
                        .downtimeMillis(clock.nowMillis(), wallOffsetMillis.getAsLong())
                > 0;
    }

    /** Call it after the state machine has committed a stamped entry. */
    public synchronized void onApplied(long entryTerm, RaftCommand.Stamped stamped) {
        WallTime wall = stamped.wallTime();
        if (entryTerm == term
                && stamped.timeMillis() >= unsettledSinceMillis
                && (wall == null || wall.isKnown())) {
            unsettledMillis = 0;
        }
    }

    /** Returns whether the deadlines of keys include every downtime that will ever count. */
    public synchronized boolean isSettled(long leaderTerm) {
        follow(leaderTerm);
        return unsettledMillis == 0;
    }

    /** Returns whether a stamp would now settle a downtime. */
    public boolean canSettle(long leaderTerm) {
        return clocks.logsWallTime().getAsBoolean()
                && !isSettled(leaderTerm)
                && clocks.verifiedWallClock().get() != null;
    }

    /** Returns whether a new leader may still hold keys whose TTLs ended in a downtime. */
    public boolean isCatchingUp(long leaderTerm) {
        if (leaderTerm <= caughtUpTerm) {
            return false;
        }
        synchronized (this) {
            follow(leaderTerm);
            if (clock.nowMillis() - termStartMillis >= MAX_WAIT_MILLIS) {
                caughtUpTerm = term;
            }
        }
        if (leaderTerm <= caughtUpTerm) {
            return false;
        }
        clocks.elapsed().markUsed(); // wakes the expiry scheduler
        return true;
    }

    /** Returns the region time before which the deadlines of a downtime lie, once it is settled. */
    public synchronized long termStartMillis() {
        return termStartMillis;
    }

    /** Ends {@link #isCatchingUp}. */
    public synchronized void onCaughtUp(long leaderTerm) {
        caughtUpTerm = Math.max(caughtUpTerm, leaderTerm);
    }
}
