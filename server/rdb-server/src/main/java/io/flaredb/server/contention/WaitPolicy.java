package io.flaredb.server.contention;

/**
 * Determines how long a write waits in the {@link LockWaitQueue}.
 *
 * @param rank the write waits only for older reservations
 * @param ignoresShared whether it waits only for exclusive ones
 */
public record WaitPolicy(HeldLocks held, Rank rank, boolean ignoresShared) {
    /** For a plain write. */
    public static final WaitPolicy DEFAULT = new WaitPolicy(HeldLocks.NONE, Rank.NONE, false);

    /** The locks that a transaction holds in other regions while it waits. */
    public enum HeldLocks {
        NONE,
        /** It waits for locks, but not for reservations. */
        LOWER_KEYS,
        /** It waits only briefly for locks, because any wait could be part of a cycle. */
        ANY_KEYS
    }

    boolean hasPriority() {
        return !rank.equals(Rank.NONE);
    }
}
