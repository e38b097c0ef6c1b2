package io.flaredb.raft;

import java.util.List;

/**
 * Who is in a group.
 *
 * @param voters those whose majority decides
 */
public record RaftConfiguration(List<RaftPeer> voters) {
    /** Of a replica that waits to be told by the group's leader. */
    public static final RaftConfiguration UNKNOWN = new RaftConfiguration(List.of());

    public RaftConfiguration {
        voters = List.copyOf(voters);
    }
}
