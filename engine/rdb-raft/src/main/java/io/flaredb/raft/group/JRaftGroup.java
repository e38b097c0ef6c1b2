package io.flaredb.raft.group;

import com.google.protobuf.Message;
import io.flaredb.raft.GroupBusyException;
import io.flaredb.raft.GroupListener;
import io.flaredb.raft.GroupState;
import io.flaredb.raft.NotLeaderException;
import io.flaredb.raft.RaftConfiguration;
import io.flaredb.raft.RaftFailure;
import io.flaredb.raft.RaftPeer;
import io.flaredb.raft.StateMachine;
import io.flaredb.raft.jraft.JRaftExecutors;
import io.flaredb.raft.jraft.NodeInternals;
import io.flaredb.raft.jraft.PeerIdCodec;
import io.flaredb.raft.log.RaftLogEditor;
import io.flaredb.raft.scheduler.LimitedExecutor;
import io.flaredb.raft.snapshot.ExportableReplica;
import io.flaredb.raft.snapshot.ReplicaContext;
import io.flaredb.raft.snapshot.SnapshotFetcher;
import io.flaredb.raft.snapshot.SnapshotInstallRecovery;
import io.flaredb.raft.transport.LeadershipCheck;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.shaded.jraft.Closure;
import io.flaredb.shaded.jraft.Node;
import io.flaredb.shaded.jraft.Status;
import io.flaredb.shaded.jraft.conf.Configuration;
import io.flaredb.shaded.jraft.core.NodeImpl;
import io.flaredb.shaded.jraft.core.State;
import io.flaredb.shaded.jraft.entity.PeerId;
import io.flaredb.shaded.jraft.entity.Task;
import io.flaredb.shaded.jraft.error.RaftError;
import io.flaredb.shaded.jraft.rpc.RpcRequestClosure;
import io.flaredb.shaded.jraft.rpc.RpcRequests.ReadIndexRequest;
import io.flaredb.shaded.jraft.rpc.RpcRequests.ReadIndexResponse;
import io.flaredb.shaded.jraft.rpc.RpcRequests.TimeoutNowRequest;
import io.flaredb.shaded.jraft.rpc.RpcResponseClosure;
import io.flaredb.shaded.jraft.rpc.RpcResponseClosureAdapter;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.raftlog.RaftLog;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.function.LongSupplier;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/** Implements a {@link RaftGroup} with a SOFAJRaft node. */
public final class JRaftGroup<R> implements RaftGroup<R>, ExportableReplica {
    /** JRaft's error message for a configuration change that was rejected before it started. */
    static final String NOT_LEADER = "Not leader";

    /** The expected term with which JRaft appends an entry in every term. */
    private static final long ANY_TERM = -1;

    /** The timeout of a ReadIndex request. */
    private static final Duration READ_TIMEOUT = Duration.ofSeconds(2);

    private static final Duration CATCH_UP_TIMEOUT = Duration.ofMinutes(10);

    private final RaftPeer self;
    private final StateMachine<R> machine;
    private final ReplicaContext replica;
    private final RaftLog log;
    private final SnapshotFetcher fetcher;
    private final Runnable onClose;
    private final List<GroupListener> listeners = new CopyOnWriteArrayList<>();
    private final LeaderTransfers transfers;
    private final PeerAdditions additions = new PeerAdditions();
    private final PendingReads reads = new PendingReads();
    private final Executor forwardedReads = new LimitedExecutor(1);
    private final JRaftStatusMapper statusMapper = new JRaftStatusMapper(this);

    private volatile boolean silenced;
    private volatile long applyingIndex;
    private volatile long replayEndIndex;
    private volatile GroupState state = new GroupState(GroupState.Role.FOLLOWER, null, 0);
    private volatile RaftConfiguration members = RaftConfiguration.UNKNOWN;
    // as of this replica's last election or the last committed configuration change
    private volatile List<RaftPeer> knownVoters = List.of();
    private volatile long leaderKnownNanos = System.nanoTime();
    private volatile long leaderSinceNanos; // when this replica last became the leader
    private volatile @Nullable Node node; // null before the start and after close
    // completes when the group is closed
    private final CompletableFuture<Void> terminated = new CompletableFuture<>();
    // guarded by this; must finish before the node starts
    private @Nullable SnapshotInstallRecovery recovery;
    private boolean closed; // guarded by this

    JRaftGroup(
            ReplicaContext replica,
            StateMachine<R> machine,
            SnapshotFetcher fetcher,
            Runnable onClose) {
        this.fetcher = fetcher;
        this.replica = replica;
        this.self = replica.self();
        this.transfers = new LeaderTransfers(self);
        this.machine = machine;
        this.log = replica.log();
        this.onClose = onClose;
    }

    @Override
    public RegionId region() {
        return replica.region();
    }

    @Override
    public RaftPeer self() {
        return self;
    }

    @Override
    public GroupState state() {
        return state;
    }

    @Override
    public boolean isElected() {
        Node running = node;
        return running != null && running.isLeader(false);
    }

    @Override
    public long applyingIndex() {
        return applyingIndex;
    }

    /**
     * Returns the number of durable log entries that wait for the state machine. It takes no lock,
     * because JRaft holds its lock while a stalled disk saves a vote.
     */
    long applyLag() {
        long first = applyingIndex;
        return first == 0 ? 0 : Math.max(0, log.lastIndex() - first + 1);
    }

    /**
     * Returns the number of entries up to the leader's commit index that are not durable on this
     * replica. Never blocks.
     */
    long replicationLag(long leaderCommitIndex) {
        return Math.max(0, leaderCommitIndex - log.lastIndex());
    }

    /** Uses JRaft's applied index, because some entries do not advance that of the storage. */
    @Override
    public boolean isReplaying() {
        Node running = node;
        try {
            return running == null || running.getLastAppliedLogIndex() < replayEndIndex;
        } catch (IllegalStateException e) {
            throw statusMapper.closed();
        }
    }

    long replayEndIndex() {
        return replayEndIndex;
    }

    void setReplayEndIndex(long index) {
        replayEndIndex = index;
    }

    void setApplyingIndex(long index) {
        applyingIndex = index;
    }

    @Override
    public RaftConfiguration members() {
        return members;
    }

    @Override
    public List<RaftPeer> voters() {
        return asLeader(Node::listPeers);
    }

    @Override
    public CompletableFuture<List<RaftPeer>> aliveVoters() {
        long remainingNanos =
                leaderSinceNanos
                        + replica.options().timing().electionTimeout().toNanos()
                        - System.nanoTime();
        return CompletableFuture.supplyAsync(
                () -> asLeader(Node::listAlivePeers),
                CompletableFuture.delayedExecutor(
                        remainingNanos,
                        TimeUnit.NANOSECONDS,
                        JRaftExecutors.of(replica.options().role())::execute));
    }

    @Override
    public List<RaftPeer> unresponsiveVoters() {
        List<RaftPeer> voters = voters();
        List<RaftPeer> alive = asLeader(Node::listAlivePeers);
        return voters.stream().filter(voter -> !alive.contains(voter)).toList();
    }

    @Override
    public List<RaftPeer> laggingVoters() {
        return asLeader(NodeInternals::laggingVoters);
    }

    @Override
    public boolean lacksQuorumWithDiskSpace() {
        Set<Long> low = replica.connections().storesLowOnDiskSpace();
        if (low.isEmpty()) {
            return false;
        }
        List<RaftPeer> voters = voters();
        return voters.stream().anyMatch(voter -> low.contains(voter.storeId()))
                && followersWithDiskSpace().size() < voters.size() / 2;
    }

    @Override
    public List<RaftPeer> followersWithDiskSpace() {
        Set<Long> low = replica.connections().storesLowOnDiskSpace();
        return asLeader(Node::listAlivePeers).stream()
                .filter(peer -> !peer.equals(self) && !low.contains(peer.storeId()))
                .toList();
    }

    private List<RaftPeer> asLeader(Function<Node, List<PeerId>> query) {
        Node running = node;
        if (running == null || state.role() == GroupState.Role.FAILED) {
            throw statusMapper.closed();
        }
        try {
            return query.apply(running).stream().map(PeerIdCodec::peer).toList();
        } catch (IllegalStateException e) {
            throw new NotLeaderException(state.leader());
        }
    }

    @Override
    public void addListener(GroupListener listener) {
        listeners.add(listener);
        listener.stateChanged(state);
    }

    @Override
    public CompletableFuture<R> propose(byte[] bytes, @Nullable Object decoded) {
        return proposeInTerm(ANY_TERM, bytes, decoded);
    }

    @Override
    public CompletableFuture<R> proposeInTerm(long term, byte[] bytes, @Nullable Object decoded) {
        Node running = node;
        if (running == null || state.role() == GroupState.Role.FAILED) {
            return CompletableFuture.failedFuture(statusMapper.closed());
        }
        if (state.role() != GroupState.Role.LEADER) {
            return CompletableFuture.failedFuture(new NotLeaderException(state.leader()));
        }
        Proposal<R> proposal = new Proposal<>(this, bytes, decoded);
        try {
            running.apply(new Task(ByteBuffer.wrap(bytes), proposal, term));
        } catch (IllegalStateException | NullPointerException e) {
            // During shutdown JRaft throws in addition to failing the closure. After shutdown its
            // queue is null.
            proposal.outcome().completeExceptionally(statusMapper.closed());
        }
        if (node != running) { // The group is closing, so JRaft may never process this task.
            terminated.thenRun(
                    () -> proposal.run(new Status(RaftError.ESHUTDOWN, "the replica was closed")));
        }
        return proposal.outcome();
    }

    @Override
    public boolean canReadLocally() {
        Node running = node;
        GroupState currentState = state;
        return isOnlyVoter()
                && running != null
                && currentState.role() == GroupState.Role.LEADER
                && running.isLeader(false) // becomes false before this node votes for another
                && savedTerm() == currentState.term();
    }

    @Override
    public long term() {
        long known = state.term();
        return known != 0 ? known : savedTerm();
    }

    /** Returns the highest term that this replica has seen. */
    private long savedTerm() {
        return log.hardState().term();
    }

    @Override
    public CompletableFuture<Long> readIndex(Consistency consistency) {
        return readIndex(consistency, READ_TIMEOUT);
    }

    @Override
    public boolean isFetchingSnapshot() {
        return fetcher.isFetching();
    }

    @Override
    public CompletableFuture<Long> catchUp() {
        return readIndex(Consistency.READ_INDEX, CATCH_UP_TIMEOUT);
    }

    private CompletableFuture<Long> readIndex(Consistency consistency, Duration timeout) {
        Node running = node;
        if (running == null || state.role() == GroupState.Role.FAILED) {
            return CompletableFuture.failedFuture(statusMapper.closed());
        }
        GroupState known = state;
        if (known.leader() == null) {
            return CompletableFuture.failedFuture(new NotLeaderException(null));
        }
        CompletableFuture<Long> read =
                reads.add(
                        () ->
                                known.role() == GroupState.Role.LEADER
                                        ? confirmCommitIndex(running, known.term(), consistency)
                                        : askLeader(running),
                        NodeInternals.applier(running)::getLastAppliedIndex,
                        timeout);
        if (state.role() == GroupState.Role.FAILED) { // updateState may have missed this read
            reads.failAll(statusMapper.closed());
        }
        return read;
    }

    /** Returns the commit index once no later leader can have preceded this call. Never blocks. */
    private CompletableFuture<Long> confirmCommitIndex(
            Node running, long term, Consistency consistency) {
        long index = NodeInternals.commitIndex(running);
        List<RaftPeer> voters = knownVoters;
        boolean holdsLease =
                consistency == Consistency.LEASE
                        && NodeInternals.holdsLease(running)
                        && !transfers.wasRequestedIn(term);
        // The values above are a leader's only if this replica still leads afterwards.
        State role = running.getNodeState();
        if (role == State.STATE_TRANSFERRING) {
            return CompletableFuture.failedFuture(
                    new GroupBusyException(
                            "the leadership is being transferred",
                            RejectionReason.LEADER_TRANSFER));
        }
        if (role != State.STATE_LEADER || savedTerm() != term || !voters.contains(self)) {
            return CompletableFuture.failedFuture(new NotLeaderException(null));
        }
        if (holdsLease || voters.size() == 1) {
            return CompletableFuture.completedFuture(index);
        }
        CompletableFuture<Long> confirmed = new CompletableFuture<>();
        LeadershipCheck.start(running, self, term, voters)
                .thenAccept(isLeader -> {
                    if (isLeader) {
                        confirmed.complete(index);
                    } else {
                        confirmed.completeExceptionally(noQuorum());
                    }
                });
        return confirmed;
    }

    /** The leader's heartbeats for this request also tell this replica to apply the index. */
    private CompletableFuture<Long> askLeader(Node running) {
        CompletableFuture<Long> index = new CompletableFuture<>();
        ReadIndexRequest request =
                ReadIndexRequest.newBuilder()
                        .setGroupId(running.getGroupId())
                        .setServerId(PeerIdCodec.of(self).toString())
                        .build();
        RpcResponseClosure<ReadIndexResponse> onResponse =
                new RpcResponseClosureAdapter<>() {
                    @Override
                    public void run(Status status) {
                        if (!status.isOk()) {
                            index.completeExceptionally(statusMapper.ofRead(status));
                        } else if (!getResponse().getSuccess()) {
                            index.completeExceptionally(noQuorum());
                        } else if (isElected() || node == null) {
                            // This replica may have responded itself, without mayConfirmReads.
                            index.completeExceptionally(new NotLeaderException(null));
                        } else {
                            index.complete(getResponse().getIndex());
                        }
                    }
                };
        forwardedReads.execute(
                () -> ((NodeImpl) running).handleReadIndexRequest(request, onResponse));
        return index;
    }

    private static GroupBusyException noQuorum() {
        return new GroupBusyException(
                "no majority has confirmed the leader", RejectionReason.NO_QUORUM);
    }

    void onApplied() {
        reads.onApplied();
    }

    void sweepReads() {
        reads.sweep();
    }

    /**
     * Returns whether JRaft's response to a ReadIndex request that begins now can be trusted.
     *
     * <p>JRaft counts the leader among the new voters even if it is being removed, although they
     * can elect another leader once they have the final configuration. The leader appends that
     * entry only after {@link #membersChanged}. With one new voter, JRaft also responds before the
     * leader has committed an entry in its term.
     */
    public static boolean mayConfirmReads(RaftGroup<?> group, LongSupplier savedTerm) {
        List<RaftPeer> voters = group.members().voters();
        GroupState published = group.state(); // may lag behind JRaft by whole terms
        return published.role() == GroupState.Role.LEADER
                && published.term() == savedTerm.getAsLong()
                && (voters.isEmpty() || voters.contains(group.self()));
    }

    @Override
    public CompletableFuture<Void> snapshot() {
        return withNode(statusMapper::of, (running, done) -> running.snapshot(done));
    }

    @Override
    public CompletableFuture<Void> addPeer(RaftPeer peer) {
        return additions.begin(
                peer,
                () ->
                        changeConfiguration(next -> {
                            // JRaft would list a voter twice, and followers reject such an entry.
                            if (!next.contains(PeerIdCodec.of(peer))) {
                                next.addPeer(PeerIdCodec.of(peer));
                            }
                            return next;
                        }));
    }

    @Override
    public void startFirstElection() {
        if (node instanceof NodeImpl running) {
            String id = PeerIdCodec.of(self).toString();
            running.handleTimeoutNowRequest(
                    TimeoutNowRequest.newBuilder()
                            .setGroupId(running.getGroupId())
                            .setServerId(id)
                            .setPeerId(id)
                            .setTerm(RaftLogEditor.SEED_TERM)
                            .build(),
                    new RpcRequestClosure(null) {
                        @Override
                        public void sendResponse(Message response) {
                            // The request is local.
                        }
                    });
        }
    }

    PeerAdditions additions() {
        return additions;
    }

    /** While silenced, this replica sends no requests. JRaft has no method to step down. */
    void setSilenced(boolean value) {
        silenced = value;
    }

    /** Returns whether this replica must not send requests to the store. */
    boolean blocks(long storeId) {
        return silenced || additions.blocks(storeId);
    }

    @Override
    public CompletableFuture<Void> removePeer(RaftPeer peer) {
        return changeConfiguration(next -> {
            next.removePeer(PeerIdCodec.of(peer));
            return next;
        });
    }

    @Override
    public CompletableFuture<Void> transferLeadership(RaftPeer to) {
        return transfer(to);
    }

    @Override
    public CompletableFuture<Void> transferLeadership() {
        return transfer(null);
    }

    @Override
    public CompletableFuture<?> abortAdditions() {
        return additions().abort();
    }

    private CompletableFuture<Void> transfer(@Nullable RaftPeer to) {
        Node running = node;
        if (running == null) {
            return CompletableFuture.failedFuture(statusMapper.closed());
        }
        if (self.equals(to) && state.role() == GroupState.Role.LEADER) {
            return CompletableFuture.completedFuture(null);
        }
        PeerId target =
                to == null ? transfers.chooseTarget(running, this::warmTime) : PeerIdCodec.of(to);
        return transfers.begin(
                to,
                state.term(),
                () -> {
                    Status status = running.transferLeadershipTo(target);
                    return status.isOk() ? null : statusMapper.of(status);
                });
    }

    /**
     * A follower with a full disk counts as cold. After a failed transfer all do, because the
     * preferred one may be far behind.
     */
    private Duration warmTime(long storeId) {
        return transfers.wasRequestedIn(state.term())
                        || replica.connections().storesLowOnDiskSpace().contains(storeId)
                ? Duration.ZERO
                : replica.connections().connectedTime(storeId);
    }

    @Override
    public void close() {
        SnapshotInstallRecovery pendingRecovery;
        synchronized (this) {
            if (closed) {
                return;
            }
            closed = true;
            pendingRecovery = recovery;
        }
        if (pendingRecovery != null) {
            pendingRecovery.close();
        }
        boolean interrupted = false;
        Node running = node;
        node = null;
        if (running != null) {
            running.shutdown();
        }
        while (running != null) {
            try {
                running.join();
                break;
            } catch (InterruptedException e) {
                // Keep waiting: the storage engine must not be closed while the node is running.
                interrupted = true;
            }
        }
        updateState(new GroupState(GroupState.Role.FAILED, null, state.term()));
        terminated.complete(null);
        onClose.run();
        if (interrupted) {
            Thread.currentThread().interrupt();
        }
    }

    /** Attaches the JRaft node. The group rejects all operations until this call. */
    void attachNode(Node running) {
        node = running;
    }

    /** Reverts {@link #attachNode} after JRaft failed to initialize the node. */
    void detachNode() {
        node = null;
    }

    /** Starts the recovery, which starts the replica when it succeeds. */
    synchronized void startAfter(SnapshotInstallRecovery installRecovery) {
        recovery = installRecovery;
        installRecovery.start();
    }

    @Override
    public StateMachine<R> machine() {
        return machine;
    }

    /**
     * Returns whether this replica was the only voter at its last election or configuration change.
     */
    boolean isOnlyVoter() {
        List<RaftPeer> voters = knownVoters;
        return voters.size() == 1 && voters.contains(self);
    }

    void updateState(GroupState next) {
        if (state.role() == GroupState.Role.FAILED) {
            return;
        }
        if (state.leader() != null) {
            leaderKnownNanos = System.nanoTime();
        }
        state = next;
        if (next.role() == GroupState.Role.FAILED) {
            reads.failAll(statusMapper.closed());
        }
        transfers.onStateChanged(next);
        listeners.forEach(listener -> listener.stateChanged(next));
    }

    @Override
    public boolean hasLostQuorum() {
        return state.leader() == null
                && System.nanoTime() - leaderKnownNanos
                        > 3 * replica.options().timing().electionTimeout().toNanos();
    }

    /** Called when this replica has become the leader and its configuration is committed. */
    void onLeaderStart(long term) {
        try {
            knownVoters = voters();
        } catch (RaftFailure e) { // no longer the leader
            knownVoters = List.of();
        }
        leaderSinceNanos = System.nanoTime();
        updateState(new GroupState(GroupState.Role.LEADER, self, term));
    }

    void onLeaderStop() {
        updateState(new GroupState(GroupState.Role.FOLLOWER, null, state.term()));
        Node running = node;
        if (running != null) {
            NodeInternals.endUnlimitedLease(running);
        }
    }

    /**
     * Called when a configuration is committed. Under joint consensus, {@code next} is the new
     * configuration and is reported as soon as the joint entry commits. From then on, every
     * decision requires a quorum of the new voters.
     */
    void membersChanged(RaftConfiguration next) {
        members = next;
        knownVoters = next.voters();
        listeners.forEach(listener -> listener.membersChanged(next));
    }

    void fail(Throwable cause) {
        updateState(new GroupState(GroupState.Role.FAILED, null, state.term()));
        replica.onFatal().accept(cause);
    }

    private CompletableFuture<Void> changeConfiguration(UnaryOperator<Configuration> to) {
        return withNode(
                statusMapper::ofConfigurationChange,
                (running, done) -> {
                    if (!running.isLeader()) {
                        done.run(new Status(RaftError.EPERM, NOT_LEADER));
                        return;
                    }
                    running.changePeers(
                            to.apply(
                                    new Configuration(running.listPeers(), running.listLearners())),
                            done);
                });
    }

    private interface NodeOperation {
        void start(Node running, Closure done);
    }

    private CompletableFuture<Void> withNode(
            Function<Status, RaftFailure> failure, NodeOperation operation) {
        Node running = node;
        if (running == null || state.role() == GroupState.Role.FAILED) {
            return CompletableFuture.failedFuture(statusMapper.closed());
        }
        CompletableFuture<Void> result = new CompletableFuture<>();
        Closure done =
                status -> {
                    if (status.isOk()) {
                        result.complete(null);
                    } else {
                        result.completeExceptionally(failure.apply(status));
                    }
                };
        try {
            operation.start(running, done);
        } catch (IllegalArgumentException | IllegalStateException e) {
            result.completeExceptionally(
                    new GroupBusyException(
                            String.valueOf(e.getMessage()), RejectionReason.CHANGE_NOT_READY));
        }
        return result;
    }
}
