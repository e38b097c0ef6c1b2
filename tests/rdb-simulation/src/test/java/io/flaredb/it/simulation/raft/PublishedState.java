package io.flaredb.it.simulation.raft;

import io.flaredb.it.simulation.world.SimulatedProcess;
import io.flaredb.raft.GroupListener;
import io.flaredb.raft.GroupState;
import io.flaredb.raft.RaftConfiguration;
import io.flaredb.raft.RaftPeer;
import io.flaredb.raft.group.LeaderTransfers;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * What a replica tells its store about the group. The apply thread updates it, so it can lag by
 * whole terms.
 */
final class PublishedState {
    final LeaderTransfers transfers;
    GroupState state = new GroupState(GroupState.Role.FOLLOWER, null, 0);
    RaftConfiguration members = RaftConfiguration.UNKNOWN;
    boolean isOnlyVoter;
    long leaderSinceNanos;
    long leaderKnownNanos;

    private final SimulatedProcess process;
    private final RaftPeer self;
    private final List<GroupListener> listeners = new ArrayList<>();

    PublishedState(SimulatedProcess process, RaftPeer self) {
        this.process = process;
        this.self = self;
        this.transfers = new LeaderTransfers(self);
        this.leaderKnownNanos = process.nanoTime();
    }

    void addListener(GroupListener listener) {
        listeners.add(listener);
        listener.stateChanged(state);
    }

    void lead(long term, boolean onlyVoter) {
        isOnlyVoter = onlyVoter;
        leaderSinceNanos = process.nanoTime();
        set(new GroupState(GroupState.Role.LEADER, self, term));
    }

    /** Without a leader, the term stays that of the last one. */
    void follow(@Nullable RaftPeer leader, long term) {
        set(new GroupState(GroupState.Role.FOLLOWER, leader, leader == null ? state.term() : term));
    }

    void close() {
        set(new GroupState(GroupState.Role.FAILED, null, state.term()));
    }

    private void set(GroupState next) {
        if (state.role() == GroupState.Role.FAILED) {
            return;
        }
        if (state.leader() != null) {
            leaderKnownNanos = process.nanoTime();
        }
        state = next;
        transfers.onStateChanged(next);
        List.copyOf(listeners).forEach(listener -> listener.stateChanged(next));
    }

    void setMembers(Voters voters) {
        members = new RaftConfiguration(voters.current());
        isOnlyVoter = voters.current().equals(List.of(self));
        List.copyOf(listeners).forEach(listener -> listener.membersChanged(members));
    }
}
