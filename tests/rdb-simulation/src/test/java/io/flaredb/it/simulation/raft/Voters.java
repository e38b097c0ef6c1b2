package io.flaredb.it.simulation.raft;

import io.flaredb.raft.RaftPeer;
import java.util.List;
import java.util.function.Predicate;
import java.util.stream.Stream;

/**
 * A Raft configuration. During joint consensus, decisions also need a majority of the previous
 * voters.
 */
record Voters(List<RaftPeer> current, List<RaftPeer> previous) {
    static final Voters NONE = new Voters(List.of(), List.of());

    boolean isJoint() {
        return !previous.isEmpty();
    }

    List<RaftPeer> all() {
        return isJoint()
                ? Stream.concat(current.stream(), previous.stream()).distinct().toList()
                : current;
    }

    boolean isQuorum(Predicate<RaftPeer> agrees) {
        return isMajority(current, agrees) && (!isJoint() || isMajority(previous, agrees));
    }

    private static boolean isMajority(List<RaftPeer> peers, Predicate<RaftPeer> agrees) {
        int count = 0;
        for (RaftPeer peer : peers) {
            count += agrees.test(peer) ? 1 : 0;
        }
        return count > peers.size() / 2;
    }
}
