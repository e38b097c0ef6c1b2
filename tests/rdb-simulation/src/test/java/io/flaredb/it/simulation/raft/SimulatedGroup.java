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
import io.flaredb.raft.RaftFailure;
import io.flaredb.raft.RaftPeer;
import io.flaredb.raft.StateMachine;
import io.flaredb.raft.group.JRaftGroup;
import io.flaredb.raft.group.RaftGroup;
import io.flaredb.raft.group.StoredReplica;
import io.flaredb.raft.log.RaftLogEditor;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.shaded.jraft.entity.LogId;
import io.flaredb.storage.RegionId;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeoutException;
import java.util.function.Consumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * One replica of a minimal Raft with pre-votes and joint consensus. It exchanges real messages, so
 * a store that deletes a needed replica breaks the group as it would in production.
 */
public final class SimulatedGroup<R> implements RaftGroup<R> {
    static final long ELECTION_NANOS = SECOND;
    private static final long TICK_NANOS = 200 * MILLISECOND;
    private static final long READ_TIMEOUT_NANOS = 2 * SECOND;
    private static final long CATCH_UP_TIMEOUT_NANOS = 600 * SECOND;
    private static final int MAX_QUEUED_PROPOSALS = 1_024;

    final SimulatedHost host;
    final SimulatedProcess process;
    final DurableLog log;
    final Applier<R> applier;
    final SnapshotTransfer snapshots;
    final Elections elections;
    final PublishedState published;
    @Nullable SimulatedLeader leadership;
    long commitIndex;

    private final RegionId region;
    private final RaftPeer self;
    private final StoredReplica stored;
    private final SimulatedThread appendThread;
    private int queuedProposals;
    private long maxAcceptedIndex = Long.MAX_VALUE;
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
        this.stored =
                new StoredReplica(
                        region,
                        self,
                        host.engine.raftLogs().log(region),
                        host.engine,
                        machine,
                        !initial.voters().isEmpty());
        this.log = new DurableLog(stored.log(), initial.voters());
        this.elections = new Elections(this, stored);
        this.applier = new Applier<>(this, stored, machine);
        this.published = new PublishedState(process, self);
        this.snapshots = new SnapshotTransfer(this);
        this.appendThread = process.newSerialExecutor("append");
    }

    void start() {
        running = true;
        applier.replayEndIndex = stored.commitIndex();
        log.continueAfter(log.snapshot());
        if (log.lastIndex() < host.shared.committed().getOrDefault(self, 0L)) {
            process.world()
                    .fail("peer " + self + " of region " + region + " has lost committed entries");
        }
        loadSnapshot();
        elections.postpone();
        if (log.voters().all().equals(List.of(self))) {
            elections.campaignAfter(log.term());
        } else if (applier.replayEndIndex > commitIndex) {
            process.world().reached("log replayed without a leader");
            commit(applier.replayEndIndex);
        }
        process.after(TICK_NANOS, this::tick);
    }

    void loadSnapshot() {
        long index = log.snapshot().index();
        commitIndex = Math.max(commitIndex, index);
        if (index > 0) {
            published.setMembers(log.snapshot().voters());
        }
        applier.advanceTo(index);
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
        applier.stall(nanos);
    }

    /** Drops the Raft messages to this replica, but not to the rest of its store. */
    public void disconnect(long nanos) {
        disconnectedUntilNanos = process.nanoTime() + nanos;
    }

    /** Makes this replica miss the entries after an index, while it still hears its leader. */
    public void acceptEntriesThrough(long index) {
        maxAcceptedIndex = index;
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

    public LogId lastEntry() {
        return new LogId(log.lastIndex(), log.termAt(log.lastIndex()));
    }

    /**
     * Starts an election although the leader may be healthy. Only the late request of a failed
     * transfer can do that, so the leader gives up its lease as it would have for the transfer.
     */
    public void forceElection() {
        host.shared.leaselessTerms().merge(region, log.term(), Math::max);
        elections.onTransfer(log.term());
    }

    boolean isLogHeld() {
        return leadership != null && leadership.isSendingSnapshot();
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
        leadership.start();
    }

    void observeTerm(long term) {
        if (term > log.term()) {
            follow(term, null);
        }
    }

    void follow(long term, @Nullable RaftPeer next) {
        elections.endCampaign();
        if (leadership != null) {
            if (leadership.isTransferring()) {
                leader = null; // the start of the transfer was reported as its loss
            }
            leadership.end();
            leadership = null;
            elections.postpone();
        }
        if (term > log.term()) {
            log.save(term, "");
        }
        if (!Objects.equals(leader, next)) {
            leader = next;
            applier.execute(() -> published.follow(next, term));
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
            List<RaftRecord> received =
                    request.entries().stream()
                            .takeWhile(entry -> entry.index() <= maxAcceptedIndex)
                            .toList();
            List<RaftRecord> added =
                    received.stream()
                            .dropWhile(entry -> log.termAt(entry.index()) == entry.term())
                            .toList();
            if (!added.isEmpty()) {
                log.append(added);
            }
            long last = previous + received.size();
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
            host.shared.committed().merge(self, Math.min(index, log.storedIndex()), Math::max);
            commitIndex = index;
            applier.onCommitted(index);
        }
    }

    private static ClosedException closed() {
        return new ClosedException("the replica is not running");
    }

    private SimulatedLeader lead() {
        if (!running) {
            throw closed();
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
        if (!running || state().role() != GroupState.Role.LEADER) {
            return CompletableFuture.failedFuture(
                    running ? new NotLeaderException(state().leader()) : closed());
        }
        CompletableFuture<R> result = new CompletableFuture<>();
        if (queuedProposals == MAX_QUEUED_PROPOSALS
                || process.world().chance(host.shared.settings().busyProbability())) {
            process.world().reached("proposal rejected as busy");
            process.execute(() ->
                    result.completeExceptionally(new GroupBusyException("too many proposals")));
            return result;
        }
        queuedProposals++;
        appendThread.execute(() -> {
            queuedProposals--;
            if (isElected() && (term < 0 || term == log.term())) {
                applier.proposals.put(log.lastIndex() + 1, new Applier.Proposed<>(decoded, result));
                lead().append(Voters.NONE, bytes);
            } else {
                RaftFailure rejection =
                        leadership != null && !isElected()
                                ? transferring()
                                : new NotLeaderException(state().leader());
                process.execute(() -> result.completeExceptionally(rejection));
            }
        });
        return result;
    }

    private static GroupBusyException transferring() {
        return new GroupBusyException(
                "the leadership is being transferred", RejectionReason.LEADER_TRANSFER);
    }

    /** Like {@link #lead}, for the operations that report a transfer as a busy group. */
    private SimulatedLeader leadUnlessTransferring() {
        if (leadership != null && leadership.isTransferring()) {
            throw transferring();
        }
        return lead();
    }

    @Override
    public CompletableFuture<Long> readIndex(Consistency consistency) {
        return readIndex(consistency, READ_TIMEOUT_NANOS);
    }

    @Override
    public boolean isFetchingSnapshot() {
        return snapshots.isFetching();
    }

    @Override
    public CompletableFuture<Long> catchUp() {
        return readIndex(Consistency.READ_INDEX, CATCH_UP_TIMEOUT_NANOS);
    }

    private CompletableFuture<Long> readIndex(Consistency consistency, long timeoutNanos) {
        RaftPeer known = state().leader();
        if (!running || known == null || (known.equals(self) && !mayConfirmReads())) {
            return CompletableFuture.failedFuture(
                    running ? new NotLeaderException(null) : closed());
        }
        boolean mayUseLease =
                consistency == Consistency.LEASE
                        && !published.transfers.wasRequestedIn(state().term());
        CompletableFuture<Long> read =
                CompletableFuture.supplyAsync(() -> requestReadIndex(mayUseLease), process)
                        .thenCompose(Function.identity())
                        .thenCompose(applier::awaitApplied)
                        .thenApply(index -> {
                            if (!known.equals(self) && isElected()) {
                                throw new NotLeaderException(null);
                            }
                            return index;
                        });
        process.after(
                timeoutNanos,
                () -> {
                    if (!read.isDone()) {
                        read.completeExceptionally(
                                new GroupBusyException(
                                        "the read timed out", RejectionReason.NO_QUORUM));
                    }
                });
        return read;
    }

    private boolean mayConfirmReads() {
        return JRaftGroup.mayConfirmReads(this, log::term);
    }

    private CompletableFuture<Long> requestReadIndex(boolean mayUseLease) {
        if (leadership != null || leader == null) {
            return leadUnlessTransferring().confirmRead(mayUseLease);
        }
        return host.call(region, leader, other -> other.onReadIndexRequest(self))
                .exceptionally(failure -> {
                    throw switch (Futures.unwrap(failure)) {
                        case GroupBusyException busy -> busy;
                        case TimeoutException _ -> new GroupBusyException("no response");
                        default -> new NotLeaderException(state().leader());
                    };
                });
    }

    private CompletableFuture<Long> onReadIndexRequest(RaftPeer follower) {
        if (!mayConfirmReads()) {
            throw new GroupBusyException("the replica cannot confirm reads now");
        }
        // An only voter responds without checking the follower's membership.
        if (log.voters().current().size() > 1 && !log.voters().all().contains(follower)) {
            throw new NotLeaderException(null);
        }
        return leadUnlessTransferring().confirmRead(/* mayUseLease= */ false);
    }

    @Override
    public CompletableFuture<Void> snapshot() {
        return running ? snapshots.save() : CompletableFuture.failedFuture(closed());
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
        return to.equals(self) && (isElected() || state().role() == GroupState.Role.LEADER)
                ? CompletableFuture.completedFuture(null)
                : transfer(to);
    }

    @Override
    public CompletableFuture<Void> transferLeadership() {
        return transfer(null);
    }

    private CompletableFuture<Void> transfer(@Nullable RaftPeer to) {
        return published.transfers.begin(
                to,
                state().term(),
                () -> {
                    try {
                        leadUnlessTransferring().transferTo(to);
                        return null;
                    } catch (RaftFailure rejection) {
                        return rejection;
                    }
                });
    }

    @Override
    public List<RaftPeer> voters() {
        var _ = lead();
        return log.voters().current();
    }

    @Override
    public CompletableFuture<List<RaftPeer>> aliveVoters() {
        long delayNanos = published.leaderSinceNanos + ELECTION_NANOS - process.nanoTime();
        return CompletableFuture.supplyAsync(
                () -> voters().stream().filter(lead()::isAlive).toList(),
                task -> process.after(delayNanos, task));
    }

    @Override
    public List<RaftPeer> unresponsiveVoters() {
        return voters().stream().filter(peer -> !lead().isAlive(peer)).toList();
    }

    @Override
    public List<RaftPeer> laggingVoters() {
        return voters().stream().filter(lead()::isLagging).toList();
    }

    @Override
    public List<RaftPeer> followersWithDiskSpace() {
        return voters().stream()
                .filter(peer -> !peer.equals(self) && lead().isAlive(peer))
                .toList();
    }

    @Override
    public void addListener(GroupListener listener) {
        published.addListener(listener);
    }

    @Override
    public void close() {
        if (isElected()) {
            lead().wakeSuccessor();
        }
        running = false;
        follow(log.term(), null);
        applier.close();
        published.close();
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
        return published.state;
    }

    @Override
    public RaftConfiguration members() {
        return published.members;
    }

    @Override
    public boolean isElected() {
        return leadership != null && !leadership.isTransferring();
    }

    @Override
    public long term() {
        return state().term() != 0 ? state().term() : log.term();
    }

    @Override
    public long applyingIndex() {
        return applier.applyingIndex;
    }

    @Override
    public boolean isReplaying() {
        return !running || applier.appliedIndex < applier.replayEndIndex;
    }

    @Override
    public boolean lacksQuorumWithDiskSpace() {
        return false;
    }

    @Override
    public boolean canReadLocally() {
        return published.isOnlyVoter
                && isElected()
                && state().role() == GroupState.Role.LEADER
                && state().term() == log.term();
    }

    @Override
    public boolean hasLostQuorum() {
        return state().leader() == null
                && process.nanoTime() - published.leaderKnownNanos > 3 * ELECTION_NANOS;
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
