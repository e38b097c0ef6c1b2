package io.flaredb.kv.command;

/**
 * Identifies one idempotent write, so that a retry can be distinguished from a new write.
 *
 * @param clientId a random value chosen for each session; any value is valid
 * @param sessionStartMillis the session's start time by the client's clock, between 0 and {@link
 *     #MAX_SESSION_START_MILLIS}. It distinguishes expired sessions from new ones
 * @param sequence the write's sequence number within its session, starting at 1
 * @param lowestInFlight the lowest sequence number that the client may still retry, at most {@code
 *     sequence}. The results of lower sequence numbers are discarded
 * @param owner identifies the authenticated user, or {@link #NO_OWNER}. Equal IDs of two users
 *     denote different writes
 * @param fingerprint a hash of the write, which distinguishes a retry from another write under the
 *     same ID, or {@link #NO_FINGERPRINT}
 */
public record ClientRequestId(
        long clientId,
        long sessionStartMillis,
        long sequence,
        long lowestInFlight,
        long owner,
        long fingerprint) {
    /** Matches every fingerprint. The entries and records before format 18 have it. */
    public static final long NO_FINGERPRINT = 0;

    /** The owner of the sessions of unauthenticated callers. */
    public static final long NO_OWNER = 0;

    /**
     * The maximum session start time. It exceeds any real clock and leaves a margin for overflow.
     */
    public static final long MAX_SESSION_START_MILLIS = 1L << 62;

    public ClientRequestId {
        if (sequence < 1) {
            throw new IllegalArgumentException(
                    "request ID sequence is "
                            + Long.toUnsignedString(sequence)
                            + "; it must be between 1 and "
                            + Long.MAX_VALUE);
        }
        if (lowestInFlight < 0 || lowestInFlight > sequence) {
            throw new IllegalArgumentException(
                    "request ID lowest in-flight sequence is "
                            + Long.toUnsignedString(lowestInFlight)
                            + "; it must be between 0 and the request's sequence, "
                            + sequence);
        }
        if (sessionStartMillis < 0 || sessionStartMillis > MAX_SESSION_START_MILLIS) {
            throw new IllegalArgumentException(
                    "request ID session start is "
                            + Long.toUnsignedString(sessionStartMillis)
                            + " ms; it must be between 0 and "
                            + MAX_SESSION_START_MILLIS);
        }
    }

    /** Creates an ID without a fingerprint. */
    public ClientRequestId(
            long clientId,
            long sessionStartMillis,
            long sequence,
            long lowestInFlight,
            long owner) {
        this(clientId, sessionStartMillis, sequence, lowestInFlight, owner, NO_FINGERPRINT);
    }

    /** Returns whether two fingerprints prove that their writes differ. */
    public static boolean differ(long fingerprint, long other) {
        return fingerprint != other && fingerprint != NO_FINGERPRINT && other != NO_FINGERPRINT;
    }

    public boolean hasOwner() {
        return owner != NO_OWNER;
    }
}
