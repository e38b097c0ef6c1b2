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
 * <p>Every replica keeps a limit for that time, so that a change of the wall clocks is not mistaken
 * for it. The limit is unknown after a start, falls with each recent stamp, and rises with the time
 * that the clock loses.
 *
 * <p>A leader's downtime is <i>settled</i> when the region has applied a later stamp with a
 * verified wall-clock time. Until then, a new TTL would be shortened with the old ones. Its write
 * therefore waits for a verified time, and finally makes the region forget the downtime.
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
    private long knownLostMillis;

    @GuardedBy("this")
    private long maxDowntimeMillis = Long.MAX_VALUE;

    @GuardedBy("this")
    private boolean isSettled;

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
                    new WallTime(wall.earliestMillis(), latestMillis, maxDowntimeMillis),
                    entry);
        }
        if (isSettled || !entry.setsTtl()) {
            return new RaftCommand.Stamped(timeMillis, WallTime.UNKNOWN, entry);
        }
        return suspectsDowntime() && timeMillis - unsettledSinceMillis < MAX_WAIT_MILLIS
                ? null
                : new RaftCommand.Stamped(timeMillis, entry);
    }

    /** Notices lost time and a new term. */
    @GuardedBy("this")
    private void follow(long leaderTerm) {
        long lostMillis = clock.lostMillis() - knownLostMillis;
        knownLostMillis += lostMillis;
        maxDowntimeMillis = LongMath.saturatedAdd(maxDowntimeMillis, lostMillis);
        if (lostMillis > 0 || leaderTerm > term) {
            isSettled = false;
            unsettledSinceMillis = clock.nowMillis();
        }
        if (leaderTerm > term) {
            term = leaderTerm;
            termStartMillis = unsettledSinceMillis;
            if (!suspectsDowntime()) {
                caughtUpTerm = term;
            }
        }
    }

    /** One clock suffices to make a request wait, but not to move a deadline. */
    @GuardedBy("this")
    private boolean suspectsDowntime() {
        long wallMillis = Math.max(0, clocks.ownWallClock().getAsLong());
        return new WallTime(wallMillis, wallMillis, maxDowntimeMillis)
                        .downtimeMillis(clock.nowMillis(), wallOffsetMillis.getAsLong())
                > 0;
    }

    /** Call it after the state machine has committed a stamped entry. */
    public synchronized void onApplied(long entryTerm, RaftCommand.Stamped stamped) {
        follow(term);
        WallTime wall = stamped.wallTime();
        if (entryTerm != term) {
            TimeBounds now = clocks.verifiedWallClock().get();
            if (now != null && wall != null && wall.isKnown()) {
                long ageMillis = now.latestMillis() - wall.earliestMillis();
                maxDowntimeMillis = Math.clamp(ageMillis, 0, maxDowntimeMillis);
            }
        } else if (stamped.timeMillis() >= unsettledSinceMillis
                && (wall == null || wall.isKnown())) {
            isSettled = true;
            maxDowntimeMillis = 0;
        }
    }

    /** Returns whether the deadlines of keys include every downtime that will ever count. */
    public synchronized boolean isSettled(long leaderTerm) {
        follow(leaderTerm);
        return isSettled;
    }

    /** Returns whether a stamp would now settle a downtime, or let the next one count. */
    public boolean canSettle(long leaderTerm) {
        return clocks.logsWallTime().getAsBoolean()
                && (!isSettled(leaderTerm) || wallOffsetMillis.getAsLong() == 0)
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
