package io.flaredb.it.simulation.raft;

import io.flaredb.it.simulation.world.SimulatedThread;
import io.flaredb.raft.Entry;
import io.flaredb.raft.GroupListener;
import io.flaredb.raft.GroupState;
import io.flaredb.raft.RaftConfiguration;
import io.flaredb.raft.RaftOutcomeUnknownException;
import io.flaredb.raft.RaftPeer;
import io.flaredb.raft.StateMachine;
import io.flaredb.storage.FailPoint;
import io.flaredb.storage.meta.ApplyState;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * The apply thread of a replica. It also reports changes of the leader, which therefore lag like
 * the entries.
 */
final class Applier<R> {
    record Proposed<R>(@Nullable Object decoded, CompletableFuture<R> result) {}

    final SimulatedThread thread;
    final StateMachine<R> machine;
    final List<GroupListener> listeners = new ArrayList<>();
    final Map<Long, Proposed<R>> proposals = new TreeMap<>(); // by log index
    GroupState state = new GroupState(GroupState.Role.FOLLOWER, null, 0);
    RaftConfiguration members = RaftConfiguration.UNKNOWN;
    long appliedIndex;

    private final SimulatedGroup<R> group;
    private final NavigableMap<Long, CompletableFuture<Long>> reads = new TreeMap<>();
    private CompletableFuture<GroupState> nextLeader = new CompletableFuture<>();

    Applier(SimulatedGroup<R> group, StateMachine<R> machine) {
        this.group = group;
        this.machine = machine;
        this.thread = group.process.newSerialExecutor("apply");
    }

    void applyThrough(long index) {
        List<Entry> batch = new ArrayList<>();
        while (appliedIndex < index) {
            RaftRecord entry = group.log.get(++appliedIndex);
            if (entry.voters().isJoint()) { // SOFAJRaft reports no other configuration
                apply(batch);
                publish(entry.voters());
            } else if (!entry.isConfiguration()
                    && entry.index() > group.host.engine.appliedIndex(group.region())) {
                Proposed<R> own = proposals.get(entry.index());
                batch.add(
                        new Entry(
                                entry.index(),
                                entry.term(),
                                entry.command(),
                                own == null ? null : own.decoded()));
            }
        }
        apply(batch);
        while (!reads.isEmpty() && reads.firstKey() <= appliedIndex) {
            reads.pollFirstEntry().getValue().complete(appliedIndex);
        }
        if (appliedIndex - group.log.snapshot().index() >= group.host.shared.snapshotCount()) {
            var unused = group.snapshot();
        }
    }

    private void apply(List<Entry> batch) {
        if (batch.isEmpty()) {
            return;
        }
        List<R> results = machine.apply(List.copyOf(batch));
        FailPoint.RESPONDING.reached();
        ApplyState after = group.host.engine.applyState(group.region());
        for (int i = 0; i < batch.size(); i++) {
            long index = batch.get(i).index();
            group.host.shared.listener().onApplied(group.region(), index, results.get(i), after);
            Proposed<R> proposal = proposals.remove(index);
            if (proposal != null) {
                proposal.result().complete(results.get(i));
            }
        }
        batch.clear();
    }

    CompletableFuture<Long> awaitApplied(long index) {
        return index <= appliedIndex
                ? CompletableFuture.completedFuture(index)
                : reads.computeIfAbsent(index, unused -> new CompletableFuture<>());
    }

    void failProposals() {
        var unknown = new RaftOutcomeUnknownException("the leader has stepped down");
        proposals
                .values()
                .forEach(each ->
                        group.process.execute(() -> each.result().completeExceptionally(unknown)));
        proposals.clear();
    }

    /** Completes when a leader is reported, or the replica stops. */
    CompletableFuture<GroupState> nextLeader() {
        return nextLeader;
    }

    void reportLeader(@Nullable RaftPeer leader, long term) {
        var role = group.self().equals(leader) ? GroupState.Role.LEADER : GroupState.Role.FOLLOWER;
        thread.execute(
                () -> publish(new GroupState(role, leader, leader == null ? state.term() : term)));
    }

    void publish(GroupState next) {
        state = next;
        if (next.leader() != null || next.role() == GroupState.Role.FAILED) {
            CompletableFuture<GroupState> waiting = nextLeader;
            nextLeader = new CompletableFuture<>();
            waiting.complete(next);
        }
        listeners.forEach(listener -> listener.stateChanged(next));
    }

    void publish(Voters voters) {
        members = new RaftConfiguration(voters.current());
        listeners.forEach(listener -> listener.membersChanged(members));
    }
}
