package io.flaredb.kv.command;

/**
 * One caller's claim on a read snapshot. Callers that share a cut have a handle each.
 *
 * @param owner the user's name; empty without authentication
 * @param id chosen by the owner; not 0
 * @param privileged whether the owner was a cluster administrator when it opened the snapshot
 */
public record SnapshotHandle(String owner, long id, long lifetimeMillis, boolean privileged) {
    /** The maximum number of open handles in a cluster. */
    public static final int MAX_OPEN = 256;

    public boolean matches(String otherOwner, long otherId) {
        return id == otherId && owner.equals(otherOwner);
    }
}
