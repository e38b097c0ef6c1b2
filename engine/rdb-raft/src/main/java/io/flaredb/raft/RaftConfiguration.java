package io.flaredb.raft;

import java.util.List;

/**
 * The membership of a Raft group.
 *
 * @param voters the voting peers; a majority of them forms a quorum
 */
public record RaftConfiguration(List<RaftPeer> voters) {
    /** The configuration of a joining replica that has not yet received one from the leader. */
    public static final RaftConfiguration UNKNOWN = new RaftConfiguration(List.of());

    public RaftConfiguration {
        voters = List.copyOf(voters);
    }
}
