package io.flaredb.raft;

import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** Indicates that this replica is not the leader. The operation had no effect. */
public final class NotLeaderException extends RaftFailure {
    private static final long serialVersionUID = 1L;

    private final transient @Nullable RaftPeer leader;

    public NotLeaderException(@Nullable RaftPeer leader) {
        super(leader == null ? "no leader is known" : "the leader is " + leader, null);
        this.leader = leader;
    }

    /** Returns the current leader, if this replica knows it. */
    public Optional<RaftPeer> leader() {
        return Optional.ofNullable(leader);
    }
}
