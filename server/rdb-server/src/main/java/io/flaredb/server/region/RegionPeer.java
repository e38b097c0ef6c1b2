package io.flaredb.server.region;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.apply.ApplyResult;
import io.flaredb.kv.apply.KvStateMachine;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.command.RaftCommandCodec;
import io.flaredb.kv.restore.RestorePhase;
import io.flaredb.proto.epoch.RegionEpochs;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.meta.RegionEpoch;
import io.flaredb.raft.GroupState;
import io.flaredb.raft.RaftFailure;
import io.flaredb.raft.group.RaftGroup;
import io.flaredb.raft.group.RaftGroup.Consistency;
import io.flaredb.raft.group.ReadIndexBatcher;
import io.flaredb.server.apply.ChecksumResults;
import io.flaredb.server.apply.RegionStateMachine;
import io.flaredb.server.apply.SnapshotPins;
import io.flaredb.server.clock.ElapsedClock;
import io.flaredb.server.clock.RegionClock;
import io.flaredb.server.history.ChangeHistory;
import io.flaredb.server.history.HistoryRetention;
import io.flaredb.server.traffic.RequestCounts;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.datadir.DiskSpaceMonitor;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.meta.MergePhase;
import io.flaredb.storage.meta.RegionBounds;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * This store's replica of a region. Thread-safe.
 *
 * <p>Its peer ID is fixed. Its descriptor has two sources. The range and the epoch version are
 * applied state: after a crash they go back with the data, and the log restores both. The peers and
 * {@code conf_version} are synced at once, because they decide whether the replica exists.
 */
public final class RegionPeer implements RegionStateMachine.DescriptorHolder {
    private static final Duration INSTALLING_BACKOFF = Duration.ofMillis(500);
    private static final Duration RESTORING_BACKOFF = Duration.ofMillis(100);

    private final StorageEngine engine;
    private final RegionId id;
    private final RequestCounts requestCounts = new RequestCounts();
    private final RegionBounds initialBounds;
    private final Peer self;
    private final ChangeHistory history;
    private final KvStateMachine stateMachine;
    private final ChecksumResults checksums = new ChecksumResults();
    private final List<Waiter> waiters = new CopyOnWriteArrayList<>();
    private final AtomicBoolean changing = new AtomicBoolean();
    private final PendingProposals pendingProposals = new PendingProposals(this);
    private final AtomicInteger initialTransfers = new AtomicInteger();
    private final AtomicLong snapshotInstallCount = new AtomicLong();
    private final InFlightWrites inFlightWrites = new InFlightWrites();
    private final ProposalBatcher proposals;
    private final ProposalBatcher renewals; // separate, so that they overtake queued writes
    private final RegionClock clock;
    private final SnapshotPins pins;
    private final WriteBarrier barrier = new WriteBarrier();
    private final ReadIndexBatcher readIndexBatcher =
            new ReadIndexBatcher(() -> requestReadIndex(Consistency.READ_INDEX));
    private final ReadIndexBatcher leaseReadBatcher =
            new ReadIndexBatcher(() -> requestReadIndex(Consistency.LEASE));
    private final AtomicReference<@Nullable LeaderTenure> tenure = new AtomicReference<>();
    private volatile Metadata metadata;
    private volatile boolean drainingTransactions;
    private MergePhase publishedPhase = MergePhase.NONE; // confined to the apply thread

    private final AtomicLong assumedConfVersion = new AtomicLong(-1); // see isMembershipAssumed()
    private volatile boolean removalConfirmed; // see isRemovalConfirmed()
    private volatile boolean removed; // the data is deleted or about to be
    private volatile Runnable onRemoved = () -> {};
    private volatile Runnable onDescriptorChanged = () -> {};
    private volatile @Nullable Peer joiningPeer;
    private volatile Region pdDescriptor = Region.getDefaultInstance();
    private volatile @Nullable RaftGroup<ApplyResult> group; // null until started

    /** Decides when a client command is proposed. */
    @FunctionalInterface
    public interface ProposalGate {
        /** Starts the proposal now or later, or fails without starting it. */
        CompletableFuture<ApplyResult> submit(Supplier<CompletableFuture<ApplyResult>> proposal);
    }

    /** One value, so that no request sees the range of one epoch with the descriptor of another. */
    private record Metadata(Region descriptor, RegionBounds bounds) {}

    private record Waiter(Predicate<Region> condition, CompletableFuture<Region> done) {}

    /**
     * Creates a replica without starting it.
     *
     * @param descriptor as stored; see {@link #toStored}
     * @param self the peer on this store
     * @param limiter shared by all regions of the store
     * @param elapsed shared by all regions of the store
     * @param historyRetention shared by all regions of the store
     */
    RegionPeer(
            StorageEngine engine,
            Region descriptor,
            Peer self,
            ProposalLimiter limiter,
            ElapsedClock elapsed,
            HistoryRetention historyRetention) {
        this.engine = engine;
        this.id = new RegionId(descriptor.getId());
        this.initialBounds = boundsOf(descriptor);
        this.metadata = new Metadata(descriptor, initialBounds);
        this.self = self;
        this.history = new ChangeHistory(engine.replicas(), id, historyRetention);
        this.stateMachine = new KvStateMachine(engine.replicas(), id, initialBounds, history);
        this.clock = new RegionClock(elapsed);
        this.pins = new SnapshotPins(engine, id, clock);
        this.proposals = new ProposalBatcher(this::proposeToGroup, limiter);
        this.renewals = new ProposalBatcher(this::proposeToGroup, limiter.withOwnSlots());
    }

    /** Returns the key range of a region. */
    public static KeyRange rangeOf(Region region) {
        return new KeyRange(bytes(region.getStartKey()), bytes(region.getEndKey()));
    }

    /** Returns the key range and the epoch version of a region. */
    public static RegionBounds boundsOf(Region region) {
        return new RegionBounds(region.getEpoch().getVersion(), rangeOf(region));
    }

    /** Replaces the key range and the epoch version of a descriptor, unless there are no bounds. */
    public static Region withBounds(Region region, RegionBounds bounds) {
        return bounds.version() == 0
                ? region
                : region.toBuilder()
                        .setStartKey(
                                ByteString.copyFrom(bounds.range().startInclusive().unsafeArray()))
                        .setEndKey(ByteString.copyFrom(bounds.range().endExclusive().unsafeArray()))
                        .setEpoch(region.getEpoch().toBuilder().setVersion(bounds.version()))
                        .build();
    }

    /**
     * Returns a descriptor with the range that this replica was created with. If a crash loses all
     * applied state, the replay must start with that range, or it would reject acknowledged writes.
     */
    Region toStored(Region region) {
        return withBounds(region, initialBounds);
    }

    /** Returns a region's peer on a store, or null if there is none. */
    public static @Nullable Peer peerOn(Region region, long storeId) {
        for (Peer peer : region.getPeersList()) {
            if (peer.getStoreId() == storeId) {
                return peer;
            }
        }
        return null;
    }

    /**
     * Parses a stored descriptor.
     *
     * @throws DataCorruptionException if it is corrupt
     */
    public static Region parse(RegionId id, byte[] descriptor) {
        try {
            return Region.parseFrom(descriptor);
        } catch (InvalidProtocolBufferException e) {
            throw new DataCorruptionException(
                    "descriptor of region " + id.value() + " is corrupt", e);
        }
    }

    public RegionId id() {
        return id;
    }

    public RequestCounts requestCounts() {
        return requestCounts;
    }

    public KeyRange range() {
        return metadata.bounds().range();
    }

    /** Returns the epoch version, which identifies {@link #range}. */
    public long epochVersion() {
        return metadata.bounds().version();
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

    /**
     * Sets whether this leader rejects new transactions, so that a split or merge finds no locks.
     */
    void setDrainingTransactions(boolean value) {
        drainingTransactions = value;
    }

    /** Returns whether the replica has data and takes part in its Raft group. */
    boolean isRunning() {
        return group != null && !removed && !engine.replicas().isInstalling(id);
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
                        ? new LeaderTenure(this, state, metadata.bounds())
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

    /** Returns the changes that this replica has applied recently, if the region is watched. */
    public ChangeHistory history() {
        return history;
    }

    /** Returns the read snapshots of this replica. */
    public SnapshotPins pins() {
        return pins;
    }

    /** Returns the barrier that every proposal passes. */
    public WriteBarrier barrier() {
        return barrier;
    }

    public Region descriptor() {
        return metadata.descriptor();
    }

    /**
     * Returns the current descriptor if its range contains a key. After a separate {@link
     * #checkContains}, a split could already have moved the key.
     *
     * @throws RegionException KeyNotInRegion
     */
    public Region descriptorContaining(Bytes key) {
        Metadata current = metadata;
        if (!current.bounds().range().contains(key)) {
            throw RegionErrors.keyNotInRegion(key, current.descriptor());
        }
        return current.descriptor();
    }

    /** Returns the peer on this store. */
    public Peer self() {
        return self;
    }

    /** Returns the results of this replica's recent consistency checks. */
    public ChecksumResults checksums() {
        return checksums;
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
        RaftGroup<ApplyResult> running = group;
        return running == null ? 0 : running.term();
    }

    /** Returns whether this replica is the leader, which serves writes and linearizable reads. */
    public boolean isLeader() {
        return state().role() == GroupState.Role.LEADER;
    }

    /** See {@link RaftGroup#isElected}. */
    public boolean isElected() {
        RaftGroup<ApplyResult> running = group;
        return running != null && running.isElected();
    }

    /** See {@link RaftGroup#applyingIndex}. */
    public long applyingIndex() {
        RaftGroup<ApplyResult> running = group;
        return running == null ? 0 : running.applyingIndex();
    }

    /**
     * Proposes a log entry. Never blocks.
     *
     * @return fails with a {@link RegionException} if the entry had no effect, or with {@link
     *     io.flaredb.raft.RaftOutcomeUnknownException}
     */
    public CompletableFuture<ApplyResult> propose(RaftCommand entry) {
        return pendingProposals.add(
                () -> barrier.submit(entry, () -> proposeToGroup(entry)),
                () -> {},
                applied -> applied);
    }

    /**
     * Like {@link #propose(RaftCommand)}, but batches a client command with concurrent ones.
     *
     * @param epochVersion the version under which the command was validated
     * @param executor runs the proposal; commands that are queued before it runs share a log entry
     * @param gate not used for the retry of a write that is in flight
     * @param onComplete always runs, before the returned future completes
     * @param toResult converts the apply result; an exception fails the future
     */
    public <R> CompletableFuture<R> propose(
            RaftCommand.ClientCommand entry,
            long epochVersion,
            Executor executor,
            ProposalGate gate,
            Runnable onComplete,
            Function<ApplyResult, R> toResult) {
        ProposalBatcher batcher = entry.isRenewal() ? renewals : proposals;
        Supplier<CompletableFuture<ApplyResult>> proposal =
                () ->
                        barrier.submit(
                                entry,
                                () ->
                                        drainingTransactions && isPrepare(entry)
                                                ? CompletableFuture.failedFuture(
                                                        RegionErrors.serverIsBusy())
                                                : batcher.add(entry, epochVersion, executor));
        return pendingProposals.add(
                () -> {
                    checkNotFrozen();
                    return inFlightWrites.proposeOrJoin(entry, () -> gate.submit(proposal));
                },
                onComplete,
                toResult);
    }

    private static boolean isPrepare(RaftCommand entry) {
        return entry instanceof RaftCommand.Write(Command.Prepare _)
                || entry instanceof RaftCommand.IdempotentWrite(_, _, Command.Prepare _);
    }

    /**
     * Proposes a range change that takes effect only with the leader state and the epoch version
     * under which it was checked.
     */
    CompletableFuture<ApplyResult> proposeRangeChange(
            GroupState state, long epochVersion, RaftCommand.RangeChange change) {
        RaftCommand entry = new RaftCommand.InEpoch(epochVersion, change);
        return pendingProposals.add(
                () -> barrier.submit(entry, () -> proposeStamped(group(), state, entry)),
                () -> {},
                applied -> applied);
    }

    private CompletableFuture<ApplyResult> proposeToGroup(RaftCommand entry) {
        RaftGroup<ApplyResult> running = group;
        if (running == null) {
            return CompletableFuture.failedFuture(RegionErrors.notLeader(this, null));
        }
        return entry.needsStamp()
                ? proposeStamped(running, running.state(), entry)
                : running.propose(RaftCommandCodec.encode(entry), entry);
    }

    /**
     * Reads the role before the clock. A leader has applied all earlier terms, so its clock has
     * then followed every stamp of another leader that can precede this entry.
     */
    private CompletableFuture<ApplyResult> proposeStamped(
            RaftGroup<ApplyResult> running, GroupState state, RaftCommand entry) {
        if (state.role() != GroupState.Role.LEADER) {
            return CompletableFuture.failedFuture(RegionErrors.notLeader(this, state.leader()));
        }
        RaftCommand stamped = new RaftCommand.Stamped(clock.stamp(state.term()), entry);
        return running.proposeInTerm(state.term(), RaftCommandCodec.encode(stamped), stamped);
    }

    /**
     * Returns a future that completes when this leader has applied all entries that were committed
     * before the call. Concurrent callers share one ReadIndex request and its future.
     *
     * @return fails with a {@link RegionException}
     */
    public CompletableFuture<Long> readIndex(Consistency consistency) {
        RaftGroup<ApplyResult> running = group;
        if (running != null && running.canReadLocally()) {
            return CompletableFuture.completedFuture(engine.appliedIndex(id));
        }
        return switch (consistency) {
            case READ_INDEX -> readIndexBatcher.join();
            case LEASE -> leaseReadBatcher.join();
        };
    }

    /**
     * Returns a future that completes when this replica, leader or follower, has applied all
     * entries that were committed before the call.
     *
     * @return fails if there is no leader, or after ten minutes
     */
    public CompletableFuture<Long> awaitCatchUp() {
        return group().catchUp();
    }

    private CompletableFuture<Long> requestReadIndex(Consistency consistency) {
        RaftGroup<ApplyResult> running = group;
        GroupState state = state();
        if (running == null || state.role() != GroupState.Role.LEADER) {
            return CompletableFuture.failedFuture(RegionErrors.notLeader(this, state.leader()));
        }
        return running.readIndex(consistency)
                .exceptionallyCompose(
                        failure -> CompletableFuture.failedFuture(RegionErrors.of(this, failure)));
    }

    /** Returns the IDs of the peers that do not respond to this leader. Empty on a follower. */
    public List<Long> unresponsivePeerIds() {
        RaftGroup<ApplyResult> running = group;
        try {
            return running == null
                    ? List.of()
                    : running.unresponsiveVoters().stream().map(voter -> voter.peerId()).toList();
        } catch (RaftFailure notLeader) {
            return List.of();
        }
    }

    /**
     * Returns a future that completes if this leader could commit a write now. It writes nothing.
     *
     * @see #checkSpaceForData
     */
    public CompletableFuture<Long> confirmWritable() {
        checkNotFrozen();
        checkNotRestoring();
        checkSpaceForData();
        return readIndex(Consistency.READ_INDEX);
    }

    /**
     * Checks that this leader and a majority have the disk space for a write that adds data.
     *
     * @throws io.flaredb.storage.NotWritableException if this store's disk is nearly full
     * @throws RegionException ServerIsBusy, if another replica is about to take over for that
     *     reason; StoreNotWritable, if too many followers have full disks
     */
    public void checkSpaceForData() {
        if (engine.replicas().diskSpace().isLow() && !successorsWithDiskSpace().isEmpty()) {
            throw RegionErrors.serverIsBusy(
                    RegionErrors.DISK_FULL_BACKOFF,
                    "disk full; leadership is moving to another store");
        }
        engine.replicas().checkWritable();
        // An entry that cannot commit would block the deletes that follow it in the log.
        if (lacksQuorumWithDiskSpace()) {
            throw RegionErrors.storeNotWritable(
                    "disk full on too many other replicas of region " + id);
        }
    }

    /**
     * Returns whether an entry that adds no data fits on the disk. Like a delete, it may use the
     * reserved space.
     */
    public boolean hasSpaceFor(RaftCommand command) {
        DiskSpaceMonitor space = engine.replicas().diskSpace();
        return !space.isLow() || space.tryUseReserve(RaftCommandCodec.sizeOf(command));
    }

    /** Returns whether this replica leads and too few followers have disk space for more data. */
    public boolean lacksQuorumWithDiskSpace() {
        RaftGroup<ApplyResult> running = group;
        try {
            return running != null && running.lacksQuorumWithDiskSpace();
        } catch (RaftFailure notLeader) {
            return false;
        }
    }

    /**
     * Returns the live followers that have disk space, if they form a quorum without this leader.
     * Otherwise returns an empty list.
     */
    public List<io.flaredb.raft.RaftPeer> successorsWithDiskSpace() {
        RaftGroup<ApplyResult> running = group;
        if (running == null || descriptor().getPeersCount() == 1) {
            return List.of();
        }
        try {
            List<io.flaredb.raft.RaftPeer> followers = running.followersWithDiskSpace();
            return followers.size() > running.voters().size() / 2 ? followers : List.of();
        } catch (RaftFailure notLeader) {
            return List.of();
        }
    }

    /** Returns the Raft group, or throws NotLeader if it has not started. */
    RaftGroup<ApplyResult> group() {
        RaftGroup<ApplyResult> running = group;
        if (running == null) {
            throw RegionErrors.notLeader(this, null);
        }
        return running;
    }

    /** Returns the voters of the last configuration known to be committed. May be empty. */
    List<io.flaredb.raft.RaftPeer> committedVoters() {
        RaftGroup<ApplyResult> running = group;
        return running == null ? List.of() : running.members().voters();
    }

    /**
     * Attaches the started Raft group.
     *
     * @param whenRemoved called when the log removes this peer from the region
     * @param whenChanged called when the replica has applied or installed another range, or has
     *     applied another membership
     */
    void onStarted(RaftGroup<ApplyResult> running, Runnable whenRemoved, Runnable whenChanged) {
        onDescriptorChanged = whenChanged;
        onRemoved = whenRemoved;
        group = running;
        if (!descriptor().getPeersList().contains(self)) { // removed while the group was starting
            whenRemoved.run();
        }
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
     * Rejects new proposals and waits up to {@code timeout} for those in flight, whose outcome a
     * leadership transfer would make unknown. Must be followed by {@link #resumeProposals}.
     */
    void pauseProposals(Duration timeout) {
        pendingProposals.pause(timeout);
    }

    void resumeProposals() {
        pendingProposals.resume();
    }

    /**
     * Counts an attempt to transfer a new region to its preferred leader, and returns the total.
     */
    int countInitialTransfer() {
        return initialTransfers.incrementAndGet();
    }

    /** Begins a configuration change or transfer. Returns false if one is already in progress. */
    boolean tryBeginChange() {
        return changing.compareAndSet(false, true);
    }

    boolean isChanging() {
        return changing.get();
    }

    void endChange() {
        changing.set(false);
    }

    /** Returns the peer that this leader is adding, or null if there is none. */
    @Nullable Peer joiningPeer() {
        return joiningPeer;
    }

    void setJoiningPeer(@Nullable Peer peer) {
        joiningPeer = peer;
    }

    /**
     * Returns the first descriptor, current or future, that matches. Cancel the future to stop
     * waiting.
     */
    CompletableFuture<Region> awaitDescriptor(Predicate<Region> condition) {
        Waiter waiter = new Waiter(condition, new CompletableFuture<>());
        waiters.add(waiter);
        waiter.done().whenComplete((current, failure) -> waiters.remove(waiter));
        notifyWaiters();
        return waiter.done();
    }

    /**
     * Rejects reads from a new replica that has not yet applied the entry that made it a member.
     * Its data would be missing or arbitrarily old.
     *
     * @throws RegionException RegionNotFound
     */
    public void checkIsMember() {
        if (isMembershipAssumed() || engine.replicas().log(id).lastIndex() == 0) {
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
                    RESTORING_BACKOFF,
                    "a backup is being restored; if that was interrupted, repeat 'flaredb backup restore'");
        }
    }

    /** Returns whether a restore has closed the region. */
    public boolean isRestoring() {
        return !RestorePhase.of(engine.applyState(id)).isServing();
    }

    /** Returns whether the log still has its first entry. */
    boolean hasCompleteLog() {
        return engine.replicas().log(id).firstIndex() == 1;
    }

    /** Returns the number of installed snapshots. Sample it before a read. */
    public long snapshotInstallCount() {
        return snapshotInstallCount.get();
    }

    /**
     * Rejects the result of a read that overlapped with a snapshot install, a range change or the
     * replica's removal, because it may be incomplete. Every read ends with this check. Never
     * blocks.
     *
     * @param before the value of {@link #snapshotInstallCount} before the read
     * @param epochVersion the version that the replica had before the read
     * @throws RegionException RegionNotFound, ServerIsBusy or EpochNotMatch
     */
    public void checkDataUnchanged(long before, long epochVersion) {
        // Read this first: an install increments the count before it clears this flag.
        boolean installing = engine.replicas().isInstalling(id);
        if (removed) {
            throw RegionErrors.regionNotFound(id.value());
        }
        if (installing || snapshotInstallCount.get() != before) {
            throw RegionErrors.serverIsBusy(INSTALLING_BACKOFF);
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
     * Marks the membership as assumed until a descriptor with newer peers is applied. This applies
     * to a new peer that the leader's descriptor does not list yet, and to a peer whose descriptor
     * differs from PD's at the same epoch.
     */
    public void assumeMembership(Region uncommitted) {
        assumedConfVersion.accumulateAndGet(uncommitted.getEpoch().getConfVersion(), Math::max);
    }

    /**
     * Returns whether the local descriptor lists this peer although no committed descriptor does.
     * The flag is not persisted.
     */
    public boolean isMembershipAssumed() {
        return descriptor().getEpoch().getConfVersion() <= assumedConfVersion.get();
    }

    /**
     * Returns whether the current leader has confirmed that this peer is neither a voter nor
     * joining. That overrides {@link #committedVoters}: a snapshot that was in flight during the
     * removal has the new descriptor but the old voters, and no entry follows it.
     */
    boolean isRemovalConfirmed() {
        return removalConfirmed;
    }

    void markRemovalConfirmed() {
        removalConfirmed = true;
    }

    @Override
    public Region current() {
        return descriptor();
    }

    /** Includes the peers in PD's newer descriptor, because all former members may be gone. */
    @Override
    public List<io.flaredb.raft.RaftPeer> peers() {
        return Stream.of(descriptor(), pdDescriptor)
                .flatMap(region -> region.getPeersList().stream())
                .distinct()
                .map(PeerRegistry::raftPeer)
                .toList();
    }

    /** Records a newer descriptor that came from PD instead of the log. */
    public void setPdDescriptor(Region newer) {
        pdDescriptor = newer;
    }

    @Override
    public void publishBounds() {
        RegionBounds applied = stateMachine.bounds();
        MergePhase phase = mergePhase();
        if (!applied.equals(metadata.bounds()) || phase != publishedPhase) {
            publishedPhase = phase;
            publish(descriptor(), applied);
            onDescriptorChanged.run();
        }
    }

    @Override
    public void applyDescriptor(Region next) {
        if (next.getEpoch().getConfVersion() != descriptor().getEpoch().getConfVersion() + 1) {
            return;
        }

        persistDescriptor(next);
        if (next.getPeersList().contains(self)) {
            onDescriptorChanged.run();
        } else {
            onRemoved.run();
        }
    }

    @Override
    public void installDescriptor(byte[] encoded) {
        snapshotInstallCount.incrementAndGet();
        history.restartAt(engine.applyState(id));
        publishBounds();
        Region next = parse(id, encoded);
        if (RegionEpochs.comparePeers(next, descriptor()) > 0) {
            // The entry that adds this peer may follow the snapshot.
            if (!next.getPeersList().contains(self)) {
                assumeMembership(next);
                next = next.toBuilder().addPeers(self).build();
            }
            persistDescriptor(next);
        }
    }

    private void persistDescriptor(Region next) {
        engine.putRegion(id, toStored(next).toByteArray());
        publish(next, metadata.bounds());
    }

    private void publish(Region descriptor, RegionBounds bounds) {
        metadata = new Metadata(withBounds(descriptor, bounds), bounds);
        notifyWaiters();
    }

    private void notifyWaiters() {
        Region current = descriptor();
        for (Waiter waiter : new ArrayList<>(waiters)) {
            if (waiter.condition().test(current)) {
                waiter.done().complete(current);
            }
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
     * Checks that a request has the region's current epoch.
     *
     * @throws RegionException EpochNotMatch
     */
    public void checkEpoch(RegionEpoch epoch) {
        Region current = descriptor();
        if (!current.getEpoch().equals(epoch)) {
            throw RegionErrors.epochNotMatch(current);
        }
    }

    /**
     * Checks that the region contains a key.
     *
     * @throws RegionException KeyNotInRegion
     */
    public void checkContains(Bytes key) {
        var _ = descriptorContaining(key);
    }

    /**
     * Checks that a range with this exclusive end key ends in this region.
     *
     * @param endExclusive empty for the end of the key space
     * @throws RegionException KeyNotInRegion
     */
    public void checkContainsEnd(Bytes endExclusive) {
        KeyRange range = range();
        boolean inRegion =
                endExclusive.equals(range.endExclusive())
                        || (endExclusive.compareTo(range.startInclusive()) > 0
                                && range.contains(endExclusive));
        if (!inRegion) {
            throw RegionErrors.keyNotInRegion(endExclusive, descriptor());
        }
    }

    private static Bytes bytes(ByteString key) {
        return Bytes.wrap(key.toByteArray());
    }

    boolean hasLostQuorum() {
        RaftGroup<ApplyResult> running = group;
        return running != null && running.hasLostQuorum();
    }
}
