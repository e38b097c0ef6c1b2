package io.flaredb.kv.command;

import java.util.Collections;
import java.util.List;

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

    public static final int MAX_PER_USER = 16;

    /**
     * The remaining handles are reserved for administrators, so that users cannot block a backup.
     */
    public static final int MAX_FOR_USERS = MAX_OPEN / 2;

    public boolean matches(String otherOwner, long otherId) {
        return id == otherId && owner.equals(otherOwner);
    }

    /** Returns whether this handle cannot be added to others. */
    public boolean exceedsLimit(List<SnapshotHandle> existing) {
        List<String> users =
                existing.stream()
                        .filter(each -> !each.privileged())
                        .map(SnapshotHandle::owner)
                        .toList();
        return existing.size() >= MAX_OPEN
                || (!privileged()
                        && (users.size() >= MAX_FOR_USERS
                                || Collections.frequency(users, owner()) >= MAX_PER_USER));
    }
}
