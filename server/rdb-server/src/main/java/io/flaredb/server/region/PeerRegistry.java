package io.flaredb.server.region;

import com.google.common.base.Suppliers;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.apply.ApplyResult;
import io.flaredb.proto.epoch.RegionEpochs;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.raft.GroupListener;
import io.flaredb.raft.GroupState;
import io.flaredb.raft.RaftConfiguration;
import io.flaredb.raft.group.RaftGroup;
import io.flaredb.raft.group.RaftHost;
import io.flaredb.raft.log.RaftLogEditor;
import io.flaredb.rpc.LogBurstLimiter;
import io.flaredb.rpc.TimeSource;
import io.flaredb.server.apply.ChecksumWorker;
import io.flaredb.server.apply.RegionStateMachine;
import io.flaredb.server.clock.ElapsedClock;
import io.flaredb.server.control.ChangeRejectedException;
import io.flaredb.server.history.HistoryRetention;
import io.flaredb.storage.FailPoint;
import io.flaredb.storage.NotWritableException;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.meta.MergePhase;
import io.flaredb.storage.raftlog.HardState;
import java.util.Collection;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;

/**
 * Owns the replicas on this store. Thread-safe. Creating and removing replicas is serialized and
 * blocks on the disk.
 */
public final class PeerRegistry {
    private static final Logger log = LoggerFactory.getLogger(PeerRegistry.class);
    private static final LogBurstLimiter REMOVAL_LOG =
            new LogBurstLimiter(log, Level.INFO, "replica removals");

    /** At this version, the descriptor lists the bootstrap configuration. */
    private static final long FIRST_CONF_VERSION = 1;

    private static final long MAX_REGION_BYTES = 1L << 60;

    private final TimeSource clock;
    private final ElapsedClock elapsed;
    private final StorageEngine engine;
    private final long storeId;
    private final RaftHost host;
    private final HistoryRetention historyRetention;
    private final Consumer<RegionPeer> onChange;
    private final Consumer<Throwable> onFatal;
    private final ChecksumWorker checksumWorker;
    private final Map<RegionId, RegionPeer> peers = new ConcurrentHashMap<>();

    private final ProposalLimiter proposalLimiter;
    // Guarded by this.
    private final Map<RegionId, PendingSnapshot> pendingSnapshots = new HashMap<>();
    private volatile Runnable changeListener = () -> {};

    /** The regions that this store leads, by start key. Rebuilt on the first use after a change. */
    private volatile Supplier<NavigableMap<Bytes, RegionPeer>> leaders =
            Collections::emptyNavigableMap;

    private boolean running; // guarded by this

    /**
     * Makes a split atomic for overlap checks. An apply thread cannot take the monitor, whose
     * holder may be waiting for it.
     */
    private final Object splitLock = new Object();

    /** The estimated size of the snapshot that a new replica is about to receive. */
    private record PendingSnapshot(RegionPeer peer, long bytes, long sinceNanos) {
        /** A leader that intends to send the snapshot makes contact within this time. */
        private static final long LEADER_CONTACT_TIMEOUT_NANOS = TimeUnit.MINUTES.toNanos(1);

        long pendingBytes(long nowNanos) {
            boolean needsSnapshot =
                    peer.metadata().isMembershipAssumed()
                            && peer.metadata().snapshotInstallCount() == 0;
            boolean isRecent = nowNanos - sinceNanos < LEADER_CONTACT_TIMEOUT_NANOS;
            return needsSnapshot && (isRecent || peer.state().leader() != null) ? bytes : 0;
        }
    }

    /**
     * Creates an empty registry.
     *
     * @param host runs the Raft groups
     * @param onChange called on a replica's apply thread when its leader, range or configuration
     *     changes; must not block
     * @param onFatal called if removing a replica fails or a consistency check detects corruption
     */
    public PeerRegistry(
            StorageEngine engine,
            long storeId,
            RaftHost host,
            HistoryRetention historyRetention,
            TimeSource clock,
            Consumer<RegionPeer> onChange,
            Consumer<Throwable> onFatal) {
        this.clock = clock;
        this.elapsed = new ElapsedClock(clock);
        this.engine = engine;
        this.storeId = storeId;
        this.host = host;
        this.proposalLimiter = new ProposalLimiter(host.newProposalExecutor());
        this.historyRetention = historyRetention;
        this.onChange = onChange;
        this.onFatal = onFatal;
        this.checksumWorker = new ChecksumWorker(engine, onFatal);
    }

    /** Starts the stored replicas, and completes any interrupted removals. */
    public synchronized void startAll() {
        // All replicas are registered first, because a replayed split or merge involves two.
        Map.copyOf(engine.regions())
                .forEach((id, stored) -> {
                    Region descriptor = RegionDescriptors.parse(id, stored);
                    Peer self = RegionDescriptors.peerOn(descriptor, storeId);
                    if (isUnflushedChild(id, descriptor)) {
                        engine.replicas().discard(id); // the parent replays the split
                    } else if (self == null
                            || engine.replicas().isBeingDestroyed(id)
                            || engine.applyState(id).mergePhase() == MergePhase.MERGED) {
                        destroyData(peer(descriptor, Peer.getDefaultInstance()));
                    } else {
                        RegionPeer stopped = peer(descriptor, self);
                        stopped.metadata().publishBounds();
                        peers.put(id, stopped);
                    }
                });
        List.copyOf(peers.values()).forEach(this::start);
        running = true;
    }

    private boolean isUnflushedChild(RegionId id, Region descriptor) {
        return descriptor.getEpoch().getVersion() > 1
                && engine.appliedIndex(id) == 0
                && !engine.replicas().isInstalling(id)
                && engine.replicas().log(id).snapshot() != null;
    }

    private RegionPeer peer(Region descriptor, Peer self) {
        return new RegionPeer(
                engine,
                descriptor,
                self,
                proposalLimiter,
                elapsed,
                historyRetention,
                this::onChanged);
    }

    /** Returns the clock on which the region time of all replicas is based. */
    public ElapsedClock elapsedClock() {
        return elapsed;
    }

    /** Returns all replicas. */
    public Collection<RegionPeer> all() {
        return peers.values();
    }

    /** Returns the replica of a region, or null if there is none. */
    public @Nullable RegionPeer find(RegionId id) {
        return peers.get(id);
    }

    /**
     * Returns the replica of the region that contains a key.
     *
     * @throws RegionException RegionNotFound
     */
    public RegionPeer ofKey(Bytes key) {
        for (RegionPeer peer : peers.values()) {
            if (peer.range().contains(key) && peer.mergePhase() != MergePhase.MERGED) {
                return peer;
            }
        }
        throw RegionErrors.regionNotFound(0);
    }

    /**
     * Compacts every replica's log up to its applied index, asynchronously. An idle region never
     * triggers compaction itself. Each call frees the space that the previous call truncated.
     */
    public void compactLogs() {
        for (RegionPeer peer : peers.values()) {
            compactLog(peer)
                    .whenComplete((done, failure) -> {
                        if (failure != null) {
                            log.debug(
                                    "log compaction of region {} failed and will be retried",
                                    peer.id(),
                                    failure);
                        }
                    });
        }
    }

    private static CompletableFuture<Void> compactLog(RegionPeer peer) {
        try {
            return peer.group().snapshot();
        } catch (RegionException starting) {
            return CompletableFuture.failedFuture(starting);
        }
    }

    /**
     * Creates an empty replica that waits for the region's leader. It replaces an older replica of
     * the region that is no longer a member. Idempotent. The caller must have confirmed the
     * addition with {@link MembershipVerifier}.
     *
     * @param region the leader's descriptor
     * @param self the new peer
     * @param sizeBytes the approximate size of the region
     * @throws IllegalArgumentException if the replica is invalid or conflicts with an existing one
     * @throws ChangeRejectedException if the store is stopping, lacks disk space, or has not
     *     started its stored replicas, which may include this region
     */
    public synchronized void create(Region region, Peer self, long sizeBytes) {
        checkRunning();
        if (sizeBytes < 0 || sizeBytes > MAX_REGION_BYTES) {
            throw new IllegalArgumentException(
                    "approximate_size_bytes is %s; the maximum is %d"
                            .formatted(Long.toUnsignedString(sizeBytes), MAX_REGION_BYTES));
        }
        if (self.getStoreId() != storeId) {
            throw new IllegalArgumentException(
                    "peer %s belongs to store %s, but this is store %s"
                            .formatted(
                                    Long.toUnsignedString(self.getId()),
                                    Long.toUnsignedString(self.getStoreId()),
                                    Long.toUnsignedString(storeId)));
        }
        RegionPeer created = peer(withPeer(region, self), self);
        validate(created);
        if (!region.getPeersList().contains(self)) {
            created.metadata().assumeMembership(region);
        }
        checkNoOverlap(created);
        RegionPeer existing = peers.get(created.id());
        if (existing != null && existing.self().equals(self)) {
            return;
        }
        if (existing != null) {
            checkReplaceable(existing, region);
            destroy(existing);
        }
        // The estimate includes deleted data, so this check is conservative. A snapshot that does
        // not fit would be retried repeatedly and block other configuration changes.
        long otherPendingBytes =
                peers.values().stream()
                        .map(other -> pendingSnapshots.get(other.id()))
                        .mapToLong(
                                other -> other == null ? 0 : other.pendingBytes(clock.nanoTime()))
                        .sum();
        try {
            engine.replicas().checkSpaceFor(sizeBytes + otherPendingBytes);
        } catch (NotWritableException e) {
            throw new ChangeRejectedException(String.valueOf(e.getMessage()), e);
        }
        discardSeed(created.id());
        FailPoint.CREATING.reached();
        engine.putRegion(created.id(), created.descriptor().toByteArray());
        FailPoint.CREATED.reached();
        pendingSnapshots.put(
                created.id(), new PendingSnapshot(created, sizeBytes, clock.nanoTime()));
        start(created);
    }

    private void checkNoOverlap(RegionPeer created) {
        synchronized (splitLock) {
            for (RegionPeer existing : peers.values()) {
                if (!existing.id().equals(created.id()) && ownsKeysIn(existing, created.range())) {
                    throw new IllegalArgumentException(
                            "region %s overlaps region %s on this store"
                                    .formatted(created.id(), existing.id()));
                }
            }
        }
    }

    /** A snapshot that follows a merge widens the applied range long before it is published. */
    private static boolean ownsKeysIn(RegionPeer replica, KeyRange range) {
        return !replica.range().intersect(range).isEmpty()
                || !replica.stateMachine().bounds().range().intersect(range).isEmpty();
    }

    /** A crash during a split can leave a seeded log without a descriptor. */
    private void discardSeed(RegionId id) {
        if (engine.replicas().log(id).snapshot() != null) {
            engine.replicas().discard(id);
        }
    }

    /**
     * Creates a member of a region whose split this store has skipped. It fetches its data from any
     * replica before it votes.
     *
     * @throws IllegalArgumentException if it overlaps a replica, or may have voted before
     */
    synchronized void createMissing(Region region, Peer self) {
        checkRunning();
        RegionPeer created = peer(region, self);
        validate(created);
        checkNoOverlap(created);
        if (peers.containsKey(created.id()) || engine.replicas().hasTombstone(created.id())) {
            throw new IllegalArgumentException(
                    "this store has or had a replica of region " + created.id());
        }
        discardSeed(created.id());
        engine.replicas().log(created.id()).save(new HardState(RaftLogEditor.SEED_TERM, ""));
        engine.replicas().requireSnapshot(created.id());
        engine.putRegion(created.id(), region.toByteArray());
        start(created);
    }

    /** Removes the replica of a region that a merge has ended, unless its target still needs it. */
    public synchronized void removeMerged(RegionPeer source) {
        if (running && peers.get(source.id()) == source && !isNeededByTarget(source)) {
            destroy(source);
        }
    }

    /**
     * The target's replica reads the source when it applies the merge. During an install, its phase
     * is unknown.
     */
    private boolean isNeededByTarget(RegionPeer source) {
        return source.mergePhase() == MergePhase.FROZEN
                && peers.values().stream()
                        .filter(left ->
                                left.range().endExclusive().equals(source.range().startInclusive()))
                        .anyMatch(left -> {
                            long generation = engine.replicas().generation(left.id());
                            return left.mergePhase() == MergePhase.PREPARED
                                    || engine.replicas().isInstalling(left.id())
                                    || generation != engine.replicas().generation(left.id());
                        });
    }

    /**
     * Returns whether a region's right neighbor on this store may be a child that has never had a
     * leader.
     */
    boolean hasLeaderlessChild(RegionPeer parent) {
        Bytes end = parent.range().endExclusive();
        return !end.isEmpty()
                && peers.values().stream()
                        .filter(right ->
                                right.range().startInclusive().equals(end)
                                        && right.epochVersion() > 1
                                        && right.state().leader() == null
                                        && !engine.replicas().isInstalling(right.id())
                                        && engine.appliedIndex(right.id()) > 0)
                        .map(right -> engine.replicas().log(right.id()))
                        .anyMatch(entries -> entries.lastIndex() < entries.firstIndex());
    }

    /** Runs on the apply thread of one replica. */
    private final class LocalNeighbors implements RegionStateMachine.Neighbors {
        private final RegionPeer replica;

        LocalNeighbors(RegionPeer replica) {
            this.replica = replica;
        }

        @Override
        public void split(Region descriptor, long index, Runnable commit) {
            RegionId id = new RegionId(descriptor.getId());
            runAsync("region-split", () -> RangeChangeProposer.announceCommit(replica));
            Peer self =
                    engine.replicas().hasTombstone(id)
                            ? null
                            : RegionDescriptors.peerOn(descriptor, storeId);
            new RaftLogEditor(engine, id)
                    .seed(
                            index,
                            descriptor.getPeersList().stream()
                                    .map(RegionDescriptors::raftPeer)
                                    .toList());
            engine.putRegion(
                    id,
                    (self == null ? descriptor.toBuilder().clearPeers().build() : descriptor)
                            .toByteArray());
            FailPoint.SPLIT_SEEDED.reached();
            commit.run();
            FailPoint.SPLIT_APPLIED.reached();
            engine.replicas().flush(id, index); // the child's log cannot restore the inherited data
            FailPoint.SPLIT_FLUSHED.reached();
            if (self == null) {
                engine.replicas().destroy(id, RegionDescriptors.rangeOf(descriptor));
                return;
            }
            RegionPeer child = peer(descriptor, self);
            child.clock().resetTo(engine.applyState(id).regionTimeMillis());
            child.pins().inherit(replica.pins(), child.range());
            synchronized (splitLock) {
                peers.put(id, child);
            }
            replica.metadata().publishBounds(); // before the child can accept a write
            runAsync("region-split", () -> startChild(child));
        }

        @Override
        public void beforeMerge(RegionId sourceId) {
            RegionPeer source = Objects.requireNonNull(peers.get(sourceId));
            replica.pins().merge(replica.range(), source.pins(), source.range());
            replica.clock()
                    .recordOutageSince(
                            replica.clock()
                                    .nowMillis()); // the holders of leases must find the target
        }

        /**
         * Otherwise the other replicas could skip the split, and this store would have the only
         * copy of the child.
         */
        @Override
        public boolean needsLog() {
            return hasLeaderlessChild(replica) && engine.replicas().hasAmpleSpace();
        }
    }

    private synchronized void startChild(RegionPeer child) {
        if (running && peers.get(child.id()) == child) {
            start(child);
        }
    }

    /**
     * Replaces a region's replica with the only peer of a new descriptor, for an unsafe recovery.
     * The descriptor is stored last, so an interrupted call leaves the old peer and can be
     * repeated.
     *
     * @param source the replica whose data and log the new peer takes over, or null to start empty
     * @param extendLog prepares the log for the new peer, while no replica of the region is running
     * @throws ChangeRejectedException if the store is not running or the source is not usable
     */
    public synchronized void reinstate(
            Region descriptor, @Nullable Peer source, Runnable extendLog) {
        checkRunning();
        Peer self = descriptor.getPeers(0);
        Region stored = descriptor;
        RegionPeer recovered = peer(descriptor, self);
        validate(recovered);
        RegionPeer existing = peers.get(recovered.id());
        if (existing != null
                && (isNeededByTarget(existing) || existing.mergePhase() == MergePhase.MERGED)) {
            throw new ChangeRejectedException("its left neighbor must finish a merge first", null);
        }
        if (source == null) {
            checkNoOverlap(recovered);
            if (existing != null) {
                destroy(existing);
            }
            discardSeed(recovered.id());
            extendLog.run();
        } else if (existing != null && existing.self().equals(source)) {
            stopAndRun(existing, extendLog);
            stored = existing.metadata().toStored(descriptor);
        } else {
            throw new ChangeRejectedException(
                    "this store does not have peer " + Long.toUnsignedString(source.getId()), null);
        }
        FailPoint.RECOVERY_LOGGED.reached();
        engine.putRegion(recovered.id(), stored.toByteArray());
        FailPoint.RECOVERY_STORED.reached();
        start(peer(stored, self));
    }

    /**
     * Like {@link #reinstate}, for a region whose keys a recovered parent has left on this store.
     * The parent's log may have contained the split.
     *
     * @throws IllegalArgumentException while the parent still owns the keys
     */
    public synchronized void reinstateChild(Region descriptor, Runnable extendLog) {
        RegionPeer child = peer(descriptor, descriptor.getPeers(0));
        checkNoOverlap(child);
        engine.replicas().flush(); // the parent must not take the keys back in a restart
        RegionPeer existing = peers.get(child.id());
        reinstate(descriptor, existing == null ? null : existing.self(), extendLog);
    }

    /** Stops a replica and edits its log. Restarts the replica if that fails. */
    private void stopAndRun(RegionPeer replica, Runnable edit) {
        replica.remove();
        try {
            if (engine.replicas().isInstalling(replica.id())) {
                throw new ChangeRejectedException("the replica has an incomplete snapshot", null);
            }
            edit.run();
        } catch (RuntimeException e) {
            start(peer(replica.metadata().toStored(replica.descriptor()), replica.self()));
            throw e;
        }
    }

    /** Rejects a request while the registry may not contain all stored replicas. */
    public synchronized void checkRunning() {
        if (!running) {
            throw new ChangeRejectedException("this store is starting or stopping", null);
        }
    }

    /** Validates a replica before it is stored. An invalid one would prevent every restart. */
    private void validate(RegionPeer created) {
        created.metadata().peers(); // rejects IDs that are 0
        if (created.range().isEmpty()) {
            throw new IllegalArgumentException(
                    "region %s: start_key must be below end_key".formatted(created.id()));
        }
        if (!created.self().equals(RegionDescriptors.peerOn(created.descriptor(), storeId))) {
            throw new IllegalArgumentException(
                    "region %s has another peer on this store".formatted(created.id()));
        }
    }

    private static void checkReplaceable(RegionPeer existing, Region region) {
        boolean member = region.getPeersList().contains(existing.self());
        boolean older = RegionEpochs.comparePeers(region, existing.descriptor()) < 0;
        if (member || older || isVoter(existing, region)) {
            throw new IllegalArgumentException(
                    "region %s already has peer %s on this store"
                            .formatted(
                                    existing.id(), Long.toUnsignedString(existing.self().getId())));
        }
    }

    /**
     * Returns whether the replica is a committed voter that {@code region} may omit only because
     * that descriptor is stale.
     */
    private static boolean isVoter(RegionPeer existing, Region region) {
        return !existing.isRemovalConfirmed()
                && existing.committedVoters().contains(RegionDescriptors.raftPeer(existing.self()))
                && RegionEpochs.comparePeers(region, existing.descriptor()) <= 0;
    }

    /**
     * Removes a replica and its data, unless the replica belongs to a different peer. Idempotent.
     * The caller must have confirmed the removal with {@link MembershipVerifier}.
     *
     * @param region the leader's descriptor
     * @param target the peer to remove
     * @throws IllegalArgumentException if the descriptor lists the peer, or the peer has since
     *     become a voter
     */
    public synchronized void remove(Region region, Peer target) {
        checkOmits(region, target);
        RegionPeer existing = peers.get(new RegionId(region.getId()));
        if (existing != null && existing.self().equals(target) && running) {
            if (isVoter(existing, region)) {
                throw new IllegalArgumentException(
                        "peer %s is a voter in region %s"
                                .formatted(Long.toUnsignedString(target.getId()), existing.id()));
            }
            destroy(existing);
        }
    }

    static void checkOmits(Region region, Peer target) {
        if (region.getPeersList().contains(target)) {
            throw new IllegalArgumentException(
                    "peer %s is a member of region %s"
                            .formatted(
                                    Long.toUnsignedString(target.getId()),
                                    Long.toUnsignedString(region.getId())));
        }
    }

    private void start(RegionPeer peer) {
        peer.metadata().publishBounds();
        Region region = peer.descriptor();
        RaftConfiguration initial =
                region.getEpoch().getConfVersion() == FIRST_CONF_VERSION
                        ? new RaftConfiguration(peer.metadata().peers())
                        : RaftConfiguration.UNKNOWN;
        RegionStateMachine machine =
                new RegionStateMachine(
                        engine,
                        peer.stateMachine(),
                        peer.metadata(),
                        peer.checksums(),
                        checksumWorker,
                        peer.clock(),
                        peer.pins(),
                        new LocalNeighbors(peer));
        peer.history().restartAt(engine.applyState(peer.id()));
        peers.put(peer.id(), peer);
        RaftGroup<ApplyResult> group = host.start(peer.id(), peer.self().getId(), initial, machine);
        peer.onStarted(group);
        group.addListener(
                new GroupListener() {
                    @Override
                    public void stateChanged(GroupState state) {
                        log.debug(
                                "region {}: leader {} in term {}",
                                peer.id(),
                                state.leader() == null ? "unknown" : state.leader(),
                                state.term());
                        onChanged(peer);
                    }

                    @Override
                    public void membersChanged(RaftConfiguration members) {
                        log.debug("region {}: members {}", peer.id(), members.voters());
                        onChanged(peer);
                    }
                });
    }

    /** Sets an action that follows every call of {@code onChange}. */
    void setChangeListener(Runnable listener) {
        changeListener = listener;
    }

    /** Returns the region that contains a key, or null if this store does not lead it. */
    public @Nullable RegionPeer findLed(Bytes key) {
        Map.Entry<Bytes, RegionPeer> floor = leaders.get().floorEntry(key);
        RegionPeer peer = floor == null ? null : floor.getValue();
        return peer != null && peer.range().contains(key) && peer.isLeader() ? peer : null;
    }

    private NavigableMap<Bytes, RegionPeer> indexLeaders() {
        NavigableMap<Bytes, RegionPeer> index = new TreeMap<>();
        for (RegionPeer peer : peers.values()) {
            if (peer.isLeader() && !peer.mergePhase().isFrozen()) {
                index.put(peer.range().startInclusive(), peer);
            }
        }
        return index;
    }

    private void onChanged(RegionPeer peer) {
        if (!peer.hasStarted()) {
            return; // the start is reported as a change
        }
        if (!peer.descriptor().getPeersList().contains(peer.self())) {
            runAsync("region-removal", () -> onRemoved(peer));
        }
        leaders = Suppliers.memoize(this::indexLeaders);
        var _ = peer.tenure(); // ends the previous one
        onChange.accept(peer);
        changeListener.run();
        for (RegionPeer source : peers.values()) {
            if (source != peer && source.mergePhase() == MergePhase.MERGED) {
                FailPoint.MERGE_APPLIED.reached();
                runAsync("region-removal", () -> removeMerged(source));
            }
        }
    }

    /** Called when the log has removed this peer from the region. */
    private synchronized void onRemoved(RegionPeer peer) {
        if (running && peers.get(peer.id()) == peer) {
            destroy(peer);
        }
    }

    private void destroy(RegionPeer peer) {
        if (peer.mergePhase() != MergePhase.MERGED) {
            REMOVAL_LOG.log(
                    "removing peer {} of region {} from this store",
                    Long.toUnsignedString(peer.self().getId()),
                    peer.id());
        }
        peers.remove(peer.id());
        pendingSnapshots.remove(peer.id());
        peer.remove();
        destroyData(peer);
    }

    private void destroyData(RegionPeer peer) {
        engine.replicas().destroy(peer.id(), peer.range());
    }

    private void runAsync(String name, Runnable work) {
        Thread.ofVirtual()
                .name(name)
                .start(() -> {
                    try {
                        work.run();
                    } catch (RuntimeException | Error e) {
                        onFatal.accept(e);
                    }
                });
    }

    /**
     * Stops creating, removing and checking replicas. The caller must then close the Raft host, and
     * finally the engine, which waits for running checks.
     */
    public synchronized void close() {
        running = false;
        checksumWorker.close();
    }

    private static Region withPeer(Region region, Peer peer) {
        List<Peer> existing = region.getPeersList();
        return existing.contains(peer) ? region : region.toBuilder().addPeers(peer).build();
    }
}
