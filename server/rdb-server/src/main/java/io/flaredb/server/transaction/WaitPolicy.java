package io.flaredb.server.transaction;

/**
 * Determines how long a write waits in the {@link LockWaitQueue}.
 *
 * @param priority the write ignores reservations with this or a higher timestamp; 0 to ignore none
 */
public record WaitPolicy(HeldLocks held, long priority) {
    /** For a plain write. */
    public static final WaitPolicy DEFAULT = new WaitPolicy(HeldLocks.NONE, 0);

    /** Ignores all reservations. */
    public static final WaitPolicy FIRST = new WaitPolicy(HeldLocks.NONE, Long.MIN_VALUE);

    /** The locks that a transaction holds in other regions while it waits. */
    public enum HeldLocks {
        NONE,
        /** It waits for locks, but not for reservations. */
        LOWER_KEYS,
        /** It waits only briefly for locks, because any wait could be part of a cycle. */
        ANY_KEYS
    }
}
