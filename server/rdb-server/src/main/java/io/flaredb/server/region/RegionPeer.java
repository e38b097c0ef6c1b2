package io.flaredb.server.region;

import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.apply.ApplyResult;
import io.flaredb.kv.apply.KvStateMachine;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.restore.RestorePhase;
import io.flaredb.kv.session.SessionCache;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.raft.GroupState;
import io.flaredb.raft.RaftConfiguration;
import io.flaredb.raft.RaftFailure;
import io.flaredb.raft.RaftPeer;
import io.flaredb.raft.group.RaftGroup;
import io.flaredb.raft.group.RaftGroup.Consistency;
import io.flaredb.raft.group.ReadIndexBatcher;
import io.flaredb.rpc.time.TaskScheduler;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.server.apply.ChecksumResults;
import io.flaredb.server.apply.ConsistencyCheckException;
import io.flaredb.server.apply.SnapshotPins;
import io.flaredb.server.clock.DowntimeTracker;
import io.flaredb.server.clock.RegionClock;
import io.flaredb.server.clock.StoreClocks;
import io.flaredb.server.history.ChangeHistory;
import io.flaredb.server.history.HistoryRetention;
import io.flaredb.server.traffic.RequestCounts;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.meta.MergePhase;
import io.flaredb.storage.meta.RegionVariable;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/** This store's replica of a region. Thread-safe. */
public final class RegionPeer {

    private final TaskScheduler scheduler;
    private final StorageEngine engine;
    private final RegionId id;
    private final RequestCounts requestCounts = new RequestCounts();
    private final Peer self;
    private final ChangeHistory history;
    private final KvStateMachine stateMachine;
    private final ChecksumResults checksums = new ChecksumResults();
    private final RegionClock clock;
    private final DowntimeTracker downtime;
    private final SnapshotPins pins;
    private final ReplicaMetadata metadata;
    private final RegionProposer proposer;
    private final Map<Class<?>, Object> extensionState = new ConcurrentHashMap<>(1);
    private final ReplicaSpace space;
    private final ReadIndexBatcher readIndexBatcher =
            new ReadIndexBatcher(() -> requestReadIndex(Consistency.READ_INDEX));
    private final ReadIndexBatcher leaseReadBatcher =
            new ReadIndexBatcher(() -> requestReadIndex(Consistency.LEASE));
    private final AtomicReference<@Nullable LeaderTenure> tenure = new AtomicReference<>();
    private final ReplicaDispute dispute = new ReplicaDispute(this);
    private volatile boolean removed; // the data is deleted or about to be
    private volatile @Nullable RaftGroup<ApplyResult> group; // null until started

    /**
     * Creates a replica without starting it.
     *
     * @param descriptor as stored; see {@link ReplicaMetadata#toStored}
     * @param onChange called when the replica has another range, merge phase or membership
     */
    RegionPeer(
            TaskScheduler scheduler,
            StorageEngine engine,
            Region descriptor,
            Peer self,
            ProposalLimiter limiter,
            StoreClocks clocks,
            HistoryRetention historyRetention,
            SessionCache sessionCache,
            Consumer<RegionPeer> onChange) {
        this.scheduler = scheduler;
        this.engine = engine;
        this.id = new RegionId(descriptor.getId());
        this.metadata = new ReplicaMetadata(engine, this, descriptor, onChange);
        this.self = self;
        this.history = new ChangeHistory(engine, id, historyRetention);
        this.stateMachine =
                new KvStateMachine(
                        engine.replicas(), id, metadata.view().bounds(), history, sessionCache);
        this.clock = new RegionClock(clocks.elapsed());
        this.downtime =
                new DowntimeTracker(
                        clocks,
                        clock,
                        () -> engine.applyState(id).variables().get(RegionVariable.WALL_OFFSET));
        this.pins = new SnapshotPins(engine, id, clock);
        this.proposer = new RegionProposer(this, limiter);
        this.space = new ReplicaSpace(engine, this);
    }

    public RegionId id() {
        return id;
    }

    public TaskScheduler scheduler() {
        return scheduler;
    }

    public RequestCounts requestCounts() {
        return requestCounts;
    }

    public ReplicaMetadata metadata() {
        return metadata;
    }

    public ReplicaView view() {
        return metadata.view();
    }

    public RegionProposer proposer() {
        return proposer;
    }

    /** Returns an extension's in-memory state for this replica, and creates it on first use. */
    public <T> T extensionState(Class<T> type, Function<RegionPeer, T> create) {
        return type.cast(extensionState.computeIfAbsent(type, _ -> create.apply(this)));
    }

    public ReplicaSpace space() {
        return space;
    }

    public KeyRange range() {
        return view().bounds().range();
    }

    /** Returns the epoch version, which identifies {@link #range}. */
    public long epochVersion() {
        return view().bounds().version();
    }

    /** Returns the applied phase of the region's merge. */
    public MergePhase mergePhase() {
        return engine.applyState(id).mergePhase();
    }

    /**
     * Throws ServerIsBusy if a merge has stopped the region, or RegionNotFound if it has ended it.
     */
    public void checkNotFrozen() {
        if (mergePhase().isFrozen()) {
            throw RegionErrors.frozen(this);
        }
    }

    /** Returns whether the replica has data and takes part in its Raft group. */
    public boolean isRunning() {
        return group != null && !removed && !engine.installStates().isInstalling(id);
    }

    /**
     * Returns the current tenure, or null unless this replica leads and serves. Ends an outdated
     * one.
     */
    public @Nullable LeaderTenure tenure() {
        LeaderTenure last = tenure.get();
        if (last != null && last.isCurrent()) {
            return last;
        }
        GroupState state = state();
        LeaderTenure next =
                state.role() == GroupState.Role.LEADER && !mergePhase().isFrozen()
                        ? new LeaderTenure(this, state, view().bounds())
                        : null;
        if (tenure.compareAndSet(last, next) && last != null) {
            last.end();
        }
        // The state may have changed again, and that change may not have seen the new instance.
        return last == null && next == null ? null : tenure();
    }

    /** Returns the current tenure, or throws NotLeader. */
    public LeaderTenure requireTenure() {
        LeaderTenure current = tenure();
        if (current == null) {
            checkNotFrozen();
            throw RegionErrors.notLeader(this, state().leader());
        }
        return current;
    }

    /** Returns the replica's key-value state machine. */
    public KvStateMachine stateMachine() {
        return stateMachine;
    }

    /** Returns this replica's estimate of the region time. */
    public RegionClock clock() {
        return clock;
    }

    public DowntimeTracker downtime() {
        return downtime;
    }

    /**
     * Rejects an access to CAS keys while this leader deletes those that expired in a downtime.
     *
     * @throws RegionException ServerIsBusy
     */
    public void checkExpiryCaughtUp() {
        GroupState state = state();
        if (state.role() == GroupState.Role.LEADER && downtime.isCatchingUp(state.term())) {
            throw RegionErrors.serverIsBusy(RejectionReason.EXPIRY_BACKLOG);
        }
    }

    /** Returns the changes that this replica has applied recently, if the region is watched. */
    public ChangeHistory history() {
        return history;
    }

    /** Returns the read snapshots of this replica. */
    public SnapshotPins pins() {
        return pins;
    }

    public Region descriptor() {
        return view().descriptor();
    }

    /** Returns the peer on this store. */
    public Peer self() {
        return self;
    }

    public ChecksumResults checksums() {
        return checksums;
    }

    /**
     * Returns this replica's result of a committed consistency check. It waits while the replica
     * catches up, and fails with a {@link ConsistencyCheckException} if there will be no result.
     */
    public CompletableFuture<ChecksumResults.Result> checksum(long checkId) {
        CompletableFuture<ChecksumResults.Result> applied = checksums.find(checkId);
        if (applied != null) {
            return applied;
        }
        if (group().isFetchingSnapshot()) { // its sender may be waiting for this very check
            return CompletableFuture.failedFuture(
                    new ConsistencyCheckException("the replica is receiving a snapshot"));
        }
        return group().catchUp()
                .handle((index, failure) ->
                        failure == null
                                ? "the replica has skipped the check, for example with a snapshot; retry the check"
                                : "the replica has no leader, or is far behind")
                .thenCompose(reason -> {
                    CompletableFuture<ChecksumResults.Result> result = checksums.find(checkId);
                    return result != null
                            ? result
                            : CompletableFuture.failedFuture(new ConsistencyCheckException(reason));
                });
    }

    public ReplicaDispute dispute() {
        return dispute;
    }

    /** Returns this replica's view of its Raft group. */
    public GroupState state() {
        RaftGroup<ApplyResult> running = group;
        return running == null
                ? new GroupState(GroupState.Role.FOLLOWER, null, 0)
                : running.state();
    }

    /** Returns {@link RaftGroup#term}, or 0 before the group has started. */
    public long term() {
        return query(RaftGroup::term, 0L);
    }

    /** Returns whether this replica is the leader, which serves writes and linearizable reads. */
    public boolean isLeader() {
        return state().role() == GroupState.Role.LEADER;
    }

    /** See {@link RaftGroup#isElected}. */
    public boolean isElected() {
        return query(RaftGroup::isElected, false);
    }

    /**
     * Proposes a log entry. Never blocks.
     *
     * @return fails with a {@link RegionException} if the entry had no effect, or with {@link
     *     io.flaredb.raft.RaftOutcomeUnknownException}
     */
    public CompletableFuture<ApplyResult> propose(RaftCommand entry) {
        return proposer.propose(entry);
    }

    /**
     * Returns a future that completes when this leader has applied all entries that were committed
     * before the call. Concurrent callers share one ReadIndex request and its future.
     *
     * @return fails with a {@link RegionException}
     */
    public CompletableFuture<Long> readIndex(Consistency consistency) {
        if (dispute.isOpen()) {
            return CompletableFuture.failedFuture(dispute.rejection());
        }
        CompletableFuture<?> gate = proposer.barrier().readGate();
        return gate == null
                ? joinReadIndex(consistency)
                : Futures.after(gate, () -> joinReadIndex(consistency));
    }

    private CompletableFuture<Long> joinReadIndex(Consistency consistency) {
        RaftGroup<ApplyResult> running = group;
        if (running != null && running.canReadLocally()) {
            return CompletableFuture.completedFuture(engine.appliedIndex(id));
        }
        return switch (consistency) {
            case READ_INDEX -> readIndexBatcher.join();
            case LEASE -> leaseReadBatcher.join();
        };
    }

    private CompletableFuture<Long> requestReadIndex(Consistency consistency) {
        RaftGroup<ApplyResult> running = group;
        GroupState state = state();
        if (running == null || state.role() != GroupState.Role.LEADER) {
            return CompletableFuture.failedFuture(RegionErrors.notLeader(this, state.leader()));
        }
        return Futures.mapFailure(
                running.readIndex(consistency), failure -> RegionErrors.of(this, failure));
    }

    /** Returns the IDs of the peers that do not respond to this leader. Empty on a follower. */
    public List<Long> unresponsivePeerIds() {
        return query(RaftGroup::unresponsiveVoters, List.<RaftPeer>of()).stream()
                .map(RaftPeer::peerId)
                .toList();
    }

    /**
     * Returns a future that completes if this leader could commit a write now. It writes nothing.
     */
    public CompletableFuture<Long> confirmWritable() {
        checkNotFrozen();
        checkNotRestoring();
        space.checkSpaceForData();
        return readIndex(Consistency.READ_INDEX);
    }

    /** Returns the Raft group, or throws NotLeader if it has not started. */
    public RaftGroup<ApplyResult> group() {
        RaftGroup<ApplyResult> running = group;
        if (running == null) {
            throw RegionErrors.notLeader(this, null);
        }
        return running;
    }

    /** Returns the voters of the last configuration known to be committed. May be empty. */
    public List<RaftPeer> committedVoters() {
        return query(RaftGroup::members, RaftConfiguration.UNKNOWN).voters();
    }

    /**
     * Queries the Raft group. Returns the fallback if it is not running, or if the query needs a
     * leader.
     */
    public <T> T query(Function<RaftGroup<?>, T> query, T fallback) {
        RaftGroup<ApplyResult> running = group;
        try {
            return running == null ? fallback : query.apply(running);
        } catch (RaftFailure notLeader) {
            return fallback;
        }
    }

    void onStarted(RaftGroup<ApplyResult> running) {
        group = running;
    }

    boolean hasStarted() {
        return group != null;
    }

    /** Stops the replica and waits for its group to close. Call it before deleting the data. */
    void remove() {
        removed = true;
        RaftGroup<ApplyResult> running = group;
        if (running != null) {
            running.close();
        }
        history.close();
        pins.close();
    }

    /**
     * Rejects reads from a new replica that has not yet applied the entry that made it a member.
     * Its data would be missing or arbitrarily old.
     *
     * @throws RegionException RegionNotFound
     */
    public void checkIsMember() {
        if (metadata.isMembershipAssumed() || engine.raftLogs().log(id).lastIndex() == 0) {
            throw RegionErrors.regionNotFound(id.value());
        }
    }

    /**
     * Rejects a request while a restore is filling the region. Never blocks.
     *
     * @throws RegionException ServerIsBusy
     */
    public void checkNotRestoring() {
        if (isRestoring()) {
            throw RegionErrors.serverIsBusy(
                    RejectionReason.RESTORE,
                    "a backup is being restored; if that was interrupted, repeat 'flaredb backup restore'");
        }
    }

    /** Returns whether a restore has closed the region. */
    public boolean isRestoring() {
        return !RestorePhase.of(engine.applyState(id)).isServing();
    }

    /**
     * Returns whether the replica has yet to apply entries that it had applied before its restart.
     */
    public boolean isReplaying() {
        return query(RaftGroup::isReplaying, true);
    }

    /** Returns whether the log still has its first entry. */
    public boolean hasCompleteLog() {
        return engine.raftLogs().log(id).firstIndex() == 1;
    }

    /**
     * Rejects the result of a read that overlapped with a snapshot install, a range change or the
     * replica's removal, because it may be incomplete. Every read ends with this check. Never
     * blocks.
     *
     * @param before the value of {@link ReplicaMetadata#snapshotInstallCount} before the read
     * @param epochVersion the version that the replica had before the read
     * @throws RegionException RegionNotFound, ServerIsBusy or EpochNotMatch
     */
    public void checkDataUnchanged(long before, long epochVersion) {
        // Read this first: an install increments the count before it clears this flag.
        boolean installing = engine.installStates().isInstalling(id);
        if (removed) {
            throw RegionErrors.regionNotFound(id.value());
        }
        if (installing || metadata.snapshotInstallCount() != before) {
            throw RegionErrors.serverIsBusy(RejectionReason.REPLICA_INSTALL);
        }
        checkEpochVersion(epochVersion);
    }

    /** Throws a region error unless the replica serves this epoch version. */
    public void checkEpochVersion(long epochVersion) {
        checkNotFrozen();
        if (epochVersion() != epochVersion) {
            throw RegionErrors.epochNotMatch(descriptor());
        }
    }

    /**
     * Checks that this replica is the leader.
     *
     * @throws RegionException NotLeader
     */
    public void checkIsLeader() {
        GroupState state = state();
        if (state.role() != GroupState.Role.LEADER) {
            throw RegionErrors.notLeader(this, state.leader());
        }
    }

    /**
     * Consistent with identity, but the same in every process, so that a simulation is repeatable.
     */
    @Override
    @SuppressWarnings("EqualsHashCode") // equality is identity
    public int hashCode() {
        return id.hashCode();
    }
}
