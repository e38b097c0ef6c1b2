package io.flaredb.server.transaction;

/**
 * Determines how long a write waits in the {@link LockWaitQueue}.
 *
 * @param priority the write ignores reservations with this or a higher timestamp; 0 to ignore none
 */
public record WaitPolicy(HeldLocks held, long priority) {
    /** For a plain write. */
    public static final WaitPolicy DEFAULT = new WaitPolicy(HeldLocks.NONE, 0);

    /** For an update that has reserved its key itself. */
    public static final WaitPolicy FIRST = new WaitPolicy(HeldLocks.NONE, Long.MIN_VALUE);

    /** The locks that a transaction holds in other regions while it waits. */
    public enum HeldLocks {
        NONE,
        /**
         * It waits only briefly for a reservation, whose owner may be waiting to read those keys.
         */
        LOWER_KEYS,
        /** It waits only briefly at all, because any wait could be part of a cycle. */
        ANY_KEYS
    }
}
