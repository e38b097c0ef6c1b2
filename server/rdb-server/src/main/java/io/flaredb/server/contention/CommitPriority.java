package io.flaredb.server.contention;

import java.time.Duration;

/**
 * The priority of a commit, which selects the reservations for which it waits.
 *
 * @param timestamp it waits only for older ones; 0 if it waits for all
 * @param ignoresShared whether it waits only for exclusive ones
 */
public record CommitPriority(long timestamp, boolean ignoresShared) {
    public static final CommitPriority NONE = new CommitPriority(0, false);

    /** It waits for none. */
    public static final CommitPriority FIRST = new CommitPriority(Long.MIN_VALUE, true);

    /** Reads the field {@code priority} of a request, whose sign says {@link #ignoresShared}. */
    public static CommitPriority fromField(long value) {
        return new CommitPriority(Math.abs(value), value < 0); // FIRST is its own negation
    }

    public long toField() {
        return ignoresShared ? -timestamp : timestamp;
    }

    /** Returns the priority of a commit whose attempts have met reservations for some time. */
    public CommitPriority afterWaiting(Duration waited) {
        if (waited.compareTo(ReadReservations.MAX_EXCLUSIVE) >= 0) {
            return FIRST;
        }
        return new CommitPriority(
                timestamp, ignoresShared || waited.compareTo(ReadReservations.MAX_SHARED) >= 0);
    }

    /** Returns the policy of one prepare of the commit. */
    public WaitPolicy policy(WaitPolicy.HeldLocks held, String user) {
        if (timestamp == 0) {
            return new WaitPolicy(held, Rank.NONE, false);
        }
        Rank rank = equals(FIRST) ? Rank.OLDEST : new Rank(timestamp, 0, user);
        return new WaitPolicy(held, rank, ignoresShared);
    }
}
