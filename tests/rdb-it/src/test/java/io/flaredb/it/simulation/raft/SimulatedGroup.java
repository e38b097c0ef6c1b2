package io.flaredb.it.simulation.raft;

import static io.flaredb.it.simulation.world.World.MILLISECOND;
import static io.flaredb.it.simulation.world.World.SECOND;

import io.flaredb.it.simulation.world.SimulatedProcess;
import io.flaredb.it.simulation.world.SimulatedThread;
import io.flaredb.net.flow.Futures;
import io.flaredb.raft.ClosedException;
import io.flaredb.raft.GroupBusyException;
import io.flaredb.raft.GroupListener;
import io.flaredb.raft.GroupState;
import io.flaredb.raft.NotLeaderException;
import io.flaredb.raft.RaftConfiguration;
import io.flaredb.raft.RaftOutcomeUnknownException;
import io.flaredb.raft.RaftPeer;
import io.flaredb.raft.StateMachine;
import io.flaredb.raft.group.RaftGroup;
import io.flaredb.raft.group.StoredReplica;
import io.flaredb.raft.log.RaftLogEditor;
import io.flaredb.storage.RegionId;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * One replica of a minimal Raft with pre-votes and joint consensus. It exchanges real messages, so
 * a store that deletes a needed replica breaks the group as it would in production.
 */
public final class SimulatedGroup<R> implements RaftGroup<R> {
    static final long ELECTION_NANOS = SECOND;
    private static final long TICK_NANOS = 200 * MILLISECOND;

    final SimulatedHost host;
    final SimulatedProcess process;
    final DurableLog log;
    final Applier<R> applier;
    final SnapshotTransfer snapshots;
    final Elections elections;
    @Nullable SimulatedLeader leadership;
    long commitIndex;

    private final RegionId region;
    private final RaftPeer self;
    private final SimulatedThread appendThread;
    private boolean running;
    private @Nullable RaftPeer leader;
    private long disconnectedUntilNanos;

    SimulatedGroup(
            SimulatedHost host,
            RegionId region,
            RaftPeer self,
            RaftConfiguration initial,
            StateMachine<R> machine) {
        this.host = host;
        this.process = host.process;
        this.region = region;
        this.self = self;
        var stored =
                new StoredReplica(
                        region,
                        self,
                        host.engine.replicas().log(region),
                        host.engine,
                        machine,
                        !initial.voters().isEmpty());
        this.log = new DurableLog(stored.log(), initial.voters());
        this.elections = new Elections(this, stored);
        this.applier = new Applier<>(this, machine);
        this.snapshots = new SnapshotTransfer(this);
        this.appendThread = process.newSerialExecutor("append");
    }

    void start() {
        running = true;
        log.continueAfter(log.snapshot());
        if (log.lastIndex() < host.shared.committed().getOrDefault(self, 0L)) {
            process.world()
                    .fail("peer " + self + " of region " + region + " has lost committed entries");
        }
        loadSnapshot();
        elections.postpone();
        tick();
    }

    void loadSnapshot() {
        long index = log.snapshot().index();
        commitIndex = Math.max(commitIndex, index);
        applier.appliedIndex = index;
        if (index > 0) {
            applier.publish(log.snapshot().voters());
        }
    }

    boolean isRunning() {
        return running;
    }

    /** Returns the last index of the log if this replica has applied it, and otherwise -1. */
    public long idleIndex() {
        return running && applier.appliedIndex == log.lastIndex() ? log.lastIndex() : -1;
    }

    /** Makes this replica lag. */
    public void stallApply(long nanos) {
        applier.thread.stall(nanos);
    }

    /** Drops the Raft messages to this replica, but not to the rest of its store. */
    public void disconnect(long nanos) {
        disconnectedUntilNanos = process.nanoTime() + nanos;
    }

    /** Returns whether this replica is running and receives Raft messages. */
    public boolean isConnected() {
        return running && process.isAlive() && process.nanoTime() >= disconnectedUntilNanos;
    }

    /** Returns the voters of the latest configuration in the log: two sets if it is joint. */
    public List<List<RaftPeer>> voterSets() {
        Voters voters = log.voters();
        return voters.isJoint()
                ? List.of(voters.current(), voters.previous())
                : List.of(voters.current());
    }

    /** Starts an election although the leader may be healthy. */
    public void forceElection() {
        elections.onTransfer(log.term());
    }

    void trace(String text) {
        process.trace("region " + region + " " + text);
    }

    void send(RaftPeer to, Consumer<SimulatedGroup<?>> message) {
        host.send(region, to, message);
    }

    private void tick() {
        if (!running) {
            return;
        }
        process.after(TICK_NANOS, this::tick);
        if (leadership != null) {
            leadership.tick();
        } else {
            elections.campaignIfDue();
        }
    }

    boolean knowsLeader() {
        return leader != null;
    }

    void becomeLeader() {
        trace("elects this store in term " + log.term());
        process.world().reached("leader elected");
        leader = self;
        leadership = new SimulatedLeader(this);
        leadership.append(log.voters(), new byte[0]);
    }

    void observeTerm(long term) {
        if (term > log.term()) {
            follow(term, null);
        }
    }

    void follow(long term, @Nullable RaftPeer next) {
        elections.endCampaign();
        if (leadership != null) {
            leadership.end();
            leadership = null;
            elections.postpone();
        }
        if (term > log.term()) {
            log.save(term, "");
        }
        if (!Objects.equals(leader, next)) {
            leader = next;
            applier.reportLeader(next, term);
        }
    }

    void onAppend(SimulatedLeader.Append request) {
        elections.recordLeaderContact();
        observeTerm(request.term());
        if (request.term() < log.term()) {
            respond(request, false, 0);
            return;
        }
        if (leader != null && !leader.equals(request.leader())) {
            process.world().fail("region " + region + " has two leaders in term " + log.term());
        }
        follow(request.term(), request.leader());
        elections.postpone();
        RaftRecord offered = request.snapshot();
        long previous = request.previousIndex();
        if (offered != null && offered.index() > commitIndex) {
            snapshots.accept(request.leader(), offered);
            respond(request, false, previous);
        } else if (snapshots.isFetching()) {
            respond(request, false, previous);
        } else if (offered != null || previous < log.snapshot().index()) {
            respond(request, true, commitIndex);
        } else if (log.termAt(previous) != request.previousTerm()) {
            respond(request, false, Math.min(previous - 1, log.lastIndex()));
        } else {
            List<RaftRecord> added =
                    request.entries().stream()
                            .dropWhile(entry -> log.termAt(entry.index()) == entry.term())
                            .toList();
            if (!added.isEmpty()) {
                log.append(added);
            }
            long last = previous + request.entries().size();
            commit(Math.min(last, request.commitIndex()));
            respond(request, true, last);
        }
    }

    private void respond(SimulatedLeader.Append request, boolean accepted, long index) {
        long term = log.term();
        send(
                request.leader(),
                sender -> {
                    sender.observeTerm(term);
                    if (sender.leadership != null && sender.log.term() == request.term()) {
                        sender.leadership.onResponse(self, request, accepted, index);
                    }
                });
    }

    void commit(long index) {
        if (index > commitIndex && process.isAlive()) {
            host.shared.committed().merge(self, index, Math::max);
            commitIndex = index;
            applier.thread.execute(() -> applier.applyThrough(index));
        }
    }

    private SimulatedLeader lead() {
        if (!running) {
            throw new ClosedException("the replica is not running");
        }
        if (leadership == null || leadership.isTransferring()) {
            throw new NotLeaderException(state().leader());
        }
        return leadership;
    }

    @Override
    public CompletableFuture<R> propose(byte[] bytes, @Nullable Object decoded) {
        return proposeInTerm(-1, bytes, decoded);
    }

    @Override
    public CompletableFuture<R> proposeInTerm(long term, byte[] bytes, @Nullable Object decoded) {
        var notLeader = new NotLeaderException(state().leader());
        if (state().role() != GroupState.Role.LEADER) {
            return CompletableFuture.failedFuture(notLeader);
        }
        CompletableFuture<R> result = new CompletableFuture<>();
        appendThread.execute(() -> {
            if (isElected() && (term < 0 || term == log.term())) {
                applier.proposals.put(log.lastIndex() + 1, new Applier.Proposed<>(decoded, result));
                lead().append(Voters.NONE, bytes);
            } else {
                result.completeExceptionally(notLeader);
            }
        });
        return result;
    }

    @Override
    public CompletableFuture<Long> readIndex(Consistency consistency) {
        RaftPeer known = leader;
        if (known == null || state().leader() == null) {
            return CompletableFuture.failedFuture(new NotLeaderException(null));
        }
        CompletableFuture<Long> index =
                known.equals(self)
                        ? Futures.started(() -> lead().confirmRead())
                        : host.call(region, known, other -> other.lead().confirmRead());
        CompletableFuture<Long> read =
                index.exceptionally(
                                unused -> {
                                    throw new NotLeaderException(state().leader());
                                })
                        .thenCompose(applier::awaitApplied);
        process.after(
                2 * SECOND,
                () -> read.completeExceptionally(new GroupBusyException("the read timed out")));
        return read;
    }

    @Override
    public CompletableFuture<Long> catchUp() {
        return readIndex(Consistency.READ_INDEX);
    }

    @Override
    public CompletableFuture<Void> snapshot() {
        return running
                ? snapshots.save()
                : CompletableFuture.failedFuture(new ClosedException("the replica is not running"));
    }

    @Override
    public CompletableFuture<Void> addPeer(RaftPeer peer) {
        return Futures.started(() -> lead().setVoter(peer, true));
    }

    @Override
    public CompletableFuture<Void> removePeer(RaftPeer peer) {
        return Futures.started(() -> lead().setVoter(peer, false));
    }

    @Override
    public void startFirstElection() {
        elections.campaignAfter(RaftLogEditor.SEED_TERM);
    }

    @Override
    public CompletableFuture<Void> transferLeadership(RaftPeer to) {
        return to.equals(self)
                ? CompletableFuture.completedFuture(null)
                : Futures.started(() -> transfer(List.of(to)));
    }

    @Override
    public CompletableFuture<Void> transferLeadership() {
        return Futures.started(() -> transfer(followersWithDiskSpace()));
    }

    private CompletableFuture<Void> transfer(List<RaftPeer> targets) {
        if (targets.isEmpty()) {
            throw new GroupBusyException("no follower responds");
        }
        lead().transferTo(process.world().pick(targets));
        return applier.nextLeader()
                .thenAccept(next -> {
                    if (next.leader() == null || !targets.contains(next.leader())) {
                        throw new RaftOutcomeUnknownException(
                                "the target did not become the leader");
                    }
                });
    }

    @Override
    public List<RaftPeer> voters() {
        var unused = lead();
        return log.voters().current();
    }

    @Override
    public CompletableFuture<List<RaftPeer>> aliveVoters() {
        long delayNanos =
                leadership == null
                        ? 0
                        : leadership.sinceNanos + ELECTION_NANOS - process.nanoTime();
        return CompletableFuture.supplyAsync(
                () -> voters().stream().filter(lead()::isAlive).toList(),
                task -> process.after(delayNanos, task));
    }

    @Override
    public List<RaftPeer> unresponsiveVoters() {
        return voters().stream().filter(peer -> !lead().isAlive(peer)).toList();
    }

    @Override
    public List<RaftPeer> followersWithDiskSpace() {
        return voters().stream()
                .filter(peer -> !peer.equals(self) && lead().isAlive(peer))
                .toList();
    }

    @Override
    public void addListener(GroupListener listener) {
        applier.listeners.add(listener);
        listener.stateChanged(state());
    }

    @Override
    public void close() {
        running = false;
        follow(log.term(), null);
        applier.thread.drain();
        applier.publish(new GroupState(GroupState.Role.FAILED, null, state().term()));
        elections.close();
        host.groups.remove(region, this);
    }

    @Override
    public RegionId region() {
        return region;
    }

    @Override
    public RaftPeer self() {
        return self;
    }

    @Override
    public GroupState state() {
        return applier.state;
    }

    @Override
    public RaftConfiguration members() {
        return applier.members;
    }

    @Override
    public boolean isElected() {
        return leadership != null && !leadership.isTransferring();
    }

    @Override
    public long term() {
        return log.term();
    }

    @Override
    public long applyingIndex() {
        return 0;
    }

    @Override
    public boolean lacksQuorumWithDiskSpace() {
        return false;
    }

    @Override
    public boolean canReadLocally() {
        return false;
    }

    @Override
    public boolean hasLostQuorum() {
        return false;
    }

    @Override
    public String toString() {
        return "%s, term %d, leader %s, log %d to %d, applied %d, %s"
                .formatted(
                        running ? "running" : "stopped",
                        log.term(),
                        leader,
                        log.firstIndex(),
                        log.lastIndex(),
                        applier.appliedIndex,
                        log.voters());
    }

    /** A simulated store never stops gracefully. */
    @Override
    public CompletableFuture<?> abortAdditions() {
        throw new UnsupportedOperationException();
    }
}
