package io.flaredb.raft;

import org.jspecify.annotations.Nullable;

/**
 * A replica's current view of its Raft group.
 *
 * @param role the role of this replica
 * @param leader the current leader, or null if none is known
 * @param term the term of the current leader, or of the last known leader
 */
public record GroupState(Role role, @Nullable RaftPeer leader, long term) {
    /** The role of a replica in its group. */
    public enum Role {
        /** A follower, candidate or learner. */
        FOLLOWER,
        /**
         * The leader. It accepts proposals and has applied all entries committed in earlier terms.
         */
        LEADER,
        /** The replica has failed or is closed. It does not participate until it is restarted. */
        FAILED
    }
}
