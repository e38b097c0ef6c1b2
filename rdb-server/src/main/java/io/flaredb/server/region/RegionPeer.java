package io.flaredb.server.region;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.apply.ApplyResult;
import io.flaredb.kv.apply.KvStateMachine;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.command.RaftCommandCodec;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.meta.RegionEpoch;
import io.flaredb.raft.GroupState;
import io.flaredb.raft.group.RaftGroup;
import io.flaredb.raft.group.RaftGroup.Consistency;
import io.flaredb.server.apply.ChecksumResults;
import io.flaredb.server.apply.RegionStateMachine;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.StorageEngine;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * This store's replica of a region. Thread-safe.
 *
 * <p>Its range and its own peer never change; its descriptor follows the region's log.
 */
public final class RegionPeer implements RegionStateMachine.DescriptorHolder {
    private static final Duration INSTALLING_BACKOFF = Duration.ofMillis(500);

    private final StorageEngine engine;
    private final RegionId id;
    private final KeyRange range;
    private final Peer self;
    private final KvStateMachine stateMachine;
    private final ChecksumResults checksums = new ChecksumResults();
    private final List<Waiter> waiters = new CopyOnWriteArrayList<>();
    private final AtomicBoolean changing = new AtomicBoolean();
    private final PendingProposals accepted = new PendingProposals(this);
    private final AtomicInteger beginnings = new AtomicInteger();
    private final AtomicLong snapshotInstallCount = new AtomicLong();
    private final ProposalBatcher proposals;
    private final ReadIndexBatcher readIndexRounds =
            new ReadIndexBatcher(() -> askForReadIndex(Consistency.READ_INDEX));
    private final ReadIndexBatcher leaseRounds =
            new ReadIndexBatcher(() -> askForReadIndex(Consistency.LEASE));
    private volatile Region descriptor;
    private volatile boolean assumed; // that its own peer is a member, ahead of the descriptor
    private volatile boolean removed; // its records are gone, or about to go
    private volatile Runnable onRemoved = () -> {};
    private volatile Region elsewhere = Region.getDefaultInstance();
    private volatile @Nullable RaftGroup<ApplyResult> group; // null: not started yet

    private record Waiter(Predicate<Region> until, CompletableFuture<Region> done) {}

    /**
     * @param descriptor its epoch and peers may be behind those of other replicas
     * @param self the peer on this store
     * @param inStore see {@link ProposalBatcher}
     */
    RegionPeer(StorageEngine engine, Region descriptor, Peer self, ProposalLimiter inStore) {
        this.engine = engine;
        this.descriptor = descriptor;
        this.id = new RegionId(descriptor.getId());
        this.range = rangeOf(descriptor);
        this.self = self;
        this.stateMachine = new KvStateMachine(engine.replicas(), id, range, null);
        this.proposals = new ProposalBatcher(this::proposeToGroup, inStore);
    }

    /** The keys of a region. */
    public static KeyRange rangeOf(Region region) {
        return new KeyRange(bytes(region.getStartKey()), bytes(region.getEndKey()));
    }

    /** The peer of a region on a store; null: it has none there. */
    public static @Nullable Peer peerOn(Region region, long storeId) {
        for (Peer peer : region.getPeersList()) {
            if (peer.getStoreId() == storeId) {
                return peer;
            }
        }
        return null;
    }

    /**
     * A descriptor as the engine keeps it.
     *
     * @throws DataCorruptionException if it is none
     */
    public static Region parse(RegionId id, byte[] descriptor) {
        try {
            return Region.parseFrom(descriptor);
        } catch (InvalidProtocolBufferException e) {
            throw new DataCorruptionException(
                    "descriptor of region " + id.value() + " is unreadable", e);
        }
    }

    public RegionId id() {
        return id;
    }

    public KeyRange range() {
        return range;
    }

    /** Returns the replica's key-value state machine. */
    public KvStateMachine stateMachine() {
        return stateMachine;
    }

    public Region descriptor() {
        return descriptor;
    }

    /** The peer on this store. */
    public Peer self() {
        return self;
    }

    /** The checksums this replica was asked for. */
    public ChecksumResults checksums() {
        return checksums;
    }

    /** What this replica knows about its group. */
    public GroupState state() {
        RaftGroup<ApplyResult> running = group;
        return running == null
                ? new GroupState(GroupState.Role.FOLLOWER, null, 0)
                : running.state();
    }

    /** Whether this replica takes writes and linearizable reads. */
    public boolean isLeader() {
        return state().role() == GroupState.Role.LEADER;
    }

    /**
     * Proposes an entry for the region's log; never blocks.
     *
     * @return fails with a {@link RegionException} if it surely had no effect, or with {@link
     *     io.flaredb.raft.RaftOutcomeUnknownException}
     */
    public CompletableFuture<ApplyResult> propose(RaftCommand entry) {
        return accepted.add(() -> proposeToGroup(entry), () -> {}, applied -> applied);
    }

    /**
     * {@link #propose(RaftCommand)} of a client's entry, together with others that come meanwhile.
     *
     * @param soon runs tasks when what came together has been seen; may run them at once
     * @param whenEnded run in any case, before the result is told
     * @param result what an outcome means; may throw
     */
    public <R> CompletableFuture<R> propose(
            RaftCommand.ClientCommand entry,
            Executor soon,
            Runnable whenEnded,
            Function<ApplyResult, R> result) {
        return accepted.add(() -> proposals.add(entry, soon), whenEnded, result);
    }

    private CompletableFuture<ApplyResult> proposeToGroup(RaftCommand entry) {
        RaftGroup<ApplyResult> running = group;
        return running == null
                ? CompletableFuture.failedFuture(RegionErrors.notLeader(this, null))
                : running.propose(RaftCommandCodec.encode(entry), entry);
    }

    /**
     * Waits until this replica has applied what was committed when this was called. Leader only.
     * Who comes while others wait shares the question to the group with whoever else does.
     *
     * @return fails with a {@link RegionException}; shared with others
     */
    public CompletableFuture<Long> readIndex(Consistency consistency) {
        RaftGroup<ApplyResult> running = group;
        if (running != null && running.canReadLocally()) {
            return CompletableFuture.completedFuture(engine.appliedIndex(id));
        }
        return switch (consistency) {
            case READ_INDEX -> readIndexRounds.join();
            case LEASE -> leaseRounds.join();
        };
    }

    /**
     * Waits until this replica, whether or not it leads, has applied what was committed when this
     * was called.
     *
     * @return fails if it does not come to that within some seconds, or nobody leads
     */
    public CompletableFuture<Long> awaitCatchUp() {
        return group().readIndex(Consistency.READ_INDEX);
    }

    private CompletableFuture<Long> askForReadIndex(Consistency consistency) {
        RaftGroup<ApplyResult> running = group;
        GroupState state = state();
        if (running == null || state.role() != GroupState.Role.LEADER) {
            return CompletableFuture.failedFuture(RegionErrors.notLeader(this, state.leader()));
        }
        return running.readIndex(consistency)
                .exceptionallyCompose(
                        failure -> CompletableFuture.failedFuture(RegionErrors.of(this, failure)));
    }

    /** The running group. */
    RaftGroup<ApplyResult> group() {
        RaftGroup<ApplyResult> running = group;
        if (running == null) {
            throw RegionErrors.notLeader(this, null);
        }
        return running;
    }

    /** The group's voters as of the last change that is known to be committed; may be none. */
    List<io.flaredb.raft.RaftPeer> committedVoters() {
        RaftGroup<ApplyResult> running = group;
        return running == null ? List.of() : running.members().voters();
    }

    /**
     * @param whenRemoved told when the log says that this peer is a member no more
     */
    void onStarted(RaftGroup<ApplyResult> running, Runnable whenRemoved) {
        onRemoved = whenRemoved;
        group = running;
        if (!descriptor.getPeersList().contains(self)) { // its log has said so in the meantime
            whenRemoved.run();
        }
    }

    /** Ends the replica before its records are removed; waits for its group. */
    void remove() {
        removed = true;
        RaftGroup<ApplyResult> running = group;
        if (running != null) {
            running.close();
        }
    }

    /**
     * Takes no more proposals for the time being, so that leadership can change while none is under
     * way: their fate would be unknown. Waits for those that were accepted, as long as {@code
     * limit} at most. To be followed by {@link #resumeProposals}.
     */
    void pauseProposals(Duration limit) {
        accepted.pause(limit);
    }

    void resumeProposals() {
        accepted.resume();
    }

    /** How often the leader of the new region has tried to let another one begin, with this. */
    int countInitialTransfer() {
        return beginnings.incrementAndGet();
    }

    /** Begins a change of members, of which there is one at a time; false: one is under way. */
    boolean tryBeginChange() {
        return changing.compareAndSet(false, true);
    }

    void endChange() {
        changing.set(false);
    }

    /** The first descriptor from now on that fulfils a condition; who gives up cancels it. */
    CompletableFuture<Region> awaitDescriptor(Predicate<Region> until) {
        Waiter waiter = new Waiter(until, new CompletableFuture<>());
        waiters.add(waiter);
        waiter.done().whenComplete((now, failure) -> waiters.remove(waiter));
        tellWaiters();
        return waiter.done();
    }

    /**
     * Refuses to read from a replica that is new and has not caught up with its becoming a member:
     * what it has is none of the region's records, or those of long ago.
     *
     * @throws RegionException RegionNotFound
     */
    public void checkIsMember() {
        if (assumed || engine.replicas().log(id).lastIndex() == 0) {
            throw RegionErrors.regionNotFound(id.value());
        }
    }

    /** How often the replica's records were replaced as a whole. To be taken before a read. */
    public long snapshotInstallCount() {
        return snapshotInstallCount.get();
    }

    /**
     * Refuses the answer of a read if records may have been missing from it: they were being
     * replaced or removed. To be called after the read.
     *
     * @param before {@link #snapshotInstallCount} then
     * @throws RegionException RegionNotFound, ServerIsBusy
     */
    public void checkDataUnchanged(long before) {
        boolean installing = engine.replicas().isInstalling(id); // first: it ends by being counted
        if (removed) {
            throw RegionErrors.regionNotFound(id.value());
        }
        if (installing || snapshotInstallCount.get() != before) {
            throw RegionErrors.serverIsBusy(INSTALLING_BACKOFF);
        }
    }

    /**
     * To be called of a new peer, whom the leader's descriptor does not name yet, and of one whose
     * descriptor is not the one that others know by its epoch.
     */
    public void assumeMembership() {
        assumed = true;
    }

    /**
     * Whether the descriptor names this peer without anybody having described the region so. Not
     * remembered over a restart.
     */
    boolean isMembershipAssumed() {
        return assumed;
    }

    @Override
    public Region current() {
        return descriptor;
    }

    /**
     * Of the descriptor, and of a newer one that others have: the former members may all be gone.
     */
    @Override
    public List<io.flaredb.raft.RaftPeer> peers() {
        return Stream.of(descriptor, elsewhere)
                .flatMap(region -> region.getPeersList().stream())
                .distinct()
                .map(PeerRegistry::raftPeer)
                .toList();
    }

    /** Takes note of a newer descriptor that has not come here by way of the log. */
    public void setPdDescriptor(Region newer) {
        elsewhere = newer;
    }

    @Override
    public void applyDescriptor(Region next) {
        RegionEpoch now = descriptor.getEpoch();
        RegionEpoch then = next.getEpoch();
        if (then.getConfVersion() != now.getConfVersion() + 1
                || then.getVersion() != now.getVersion()) {
            return;
        }
        assumed = false;
        become(next);
        if (!next.getPeersList().contains(self)) {
            onRemoved.run();
        }
    }

    @Override
    public void installDescriptor(byte[] description) {
        snapshotInstallCount.incrementAndGet();
        Region next = parse(id, description);
        if (Long.compareUnsigned(
                        next.getEpoch().getConfVersion(), descriptor.getEpoch().getConfVersion())
                > 0) {
            // The entry that makes this peer a member may come after what was installed.
            assumed = !next.getPeersList().contains(self);
            become(assumed ? next.toBuilder().addPeers(self).build() : next);
        }
    }

    private void become(Region next) {
        engine.putRegion(id, next.toByteArray());
        descriptor = next;
        tellWaiters();
    }

    private void tellWaiters() {
        Region now = descriptor;
        for (Waiter waiter : new ArrayList<>(waiters)) {
            if (waiter.until().test(now)) {
                waiter.done().complete(now);
            }
        }
    }

    /**
     * Refuses what only the leader may do.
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
     * Refuses a request that was made under another version of the region.
     *
     * @throws RegionException EpochNotMatch
     */
    public void checkEpoch(RegionEpoch epoch) {
        Region now = descriptor;
        if (!now.getEpoch().equals(epoch)) {
            throw RegionErrors.epochNotMatch(now);
        }
    }

    /**
     * Refuses a key of another region.
     *
     * @throws RegionException KeyNotInRegion
     */
    public void checkContains(Bytes key) {
        if (!range.contains(key)) {
            throw RegionErrors.keyNotInRegion(key, descriptor);
        }
    }

    /**
     * Checks that a range with this exclusive end key ends in this region.
     *
     * @param endExclusive empty for the end of the key space
     * @throws RegionException KeyNotInRegion
     */
    public void checkContainsEnd(Bytes endExclusive) {
        boolean inRegion =
                endExclusive.equals(range.endExclusive())
                        || (endExclusive.compareTo(range.startInclusive()) > 0
                                && range.contains(endExclusive));
        if (!inRegion) {
            throw RegionErrors.keyNotInRegion(endExclusive, descriptor);
        }
    }

    private static Bytes bytes(ByteString key) {
        return Bytes.wrap(key.toByteArray());
    }
}
