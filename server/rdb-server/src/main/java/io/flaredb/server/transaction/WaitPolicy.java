package io.flaredb.server.transaction;

/**
 * Determines how long a write waits in the {@link LockWaitQueue}.
 *
 * @param rank the write waits only for older reservations
 * @param ignoresShared whether it waits only for exclusive ones
 */
public record WaitPolicy(HeldLocks held, Rank rank, boolean ignoresShared) {
    /** For a plain write. */
    public static final WaitPolicy DEFAULT = new WaitPolicy(HeldLocks.NONE, Rank.NONE, false);

    /** The priority of a commit that ignores all reservations. */
    static final long FIRST = Long.MIN_VALUE;

    /** The locks that a transaction holds in other regions while it waits. */
    public enum HeldLocks {
        NONE,
        /** It waits for locks, but not for reservations. */
        LOWER_KEYS,
        /** It waits only briefly for locks, because any wait could be part of a cycle. */
        ANY_KEYS
    }

    /**
     * Returns the policy of a commit.
     *
     * @param priority 0 for none, {@link #FIRST}, or a timestamp. A negated timestamp also ignores
     *     shared reservations.
     */
    public static WaitPolicy ofCommit(HeldLocks held, long priority, String user) {
        if (priority == 0) {
            return new WaitPolicy(held, Rank.NONE, false);
        }
        Rank rank = priority == FIRST ? Rank.OLDEST : new Rank(Math.abs(priority), 0, user);
        return new WaitPolicy(held, rank, priority < 0);
    }

    boolean hasPriority() {
        return !rank.equals(Rank.NONE);
    }
}
