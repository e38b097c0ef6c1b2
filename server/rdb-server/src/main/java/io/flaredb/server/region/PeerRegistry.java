package io.flaredb.server.region;

import com.google.common.base.Suppliers;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.apply.ApplyResult;
import io.flaredb.kv.session.SessionCache;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.raft.GroupListener;
import io.flaredb.raft.GroupState;
import io.flaredb.raft.RaftConfiguration;
import io.flaredb.raft.group.RaftGroup;
import io.flaredb.raft.group.RaftHost;
import io.flaredb.raft.log.RaftLogEditor;
import io.flaredb.rpc.time.CoalescingTrigger;
import io.flaredb.rpc.time.TimeSource;
import io.flaredb.server.apply.ChecksumResults;
import io.flaredb.server.apply.ChecksumWorker;
import io.flaredb.server.apply.InstallGate;
import io.flaredb.server.apply.RegionStateMachine;
import io.flaredb.server.clock.ElapsedClock;
import io.flaredb.server.clock.StoreClocks;
import io.flaredb.server.control.ChangeRejectedException;
import io.flaredb.server.control.ControlLoop;
import io.flaredb.server.history.HistoryRetention;
import io.flaredb.storage.FailPoint;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.meta.MergePhase;
import java.util.Collection;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BiConsumer;
import java.util.function.BiFunction;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Holds the replicas on this store, and reports their changes to the control loop. {@link
 * ReplicaLifecycle} decides which replicas exist. Thread-safe.
 */
public final class PeerRegistry {
    private static final Logger log = LoggerFactory.getLogger(PeerRegistry.class);

    private final ControlLoop loop;
    private final StoreClocks clocks;
    private final StorageEngine engine;
    private final long storeId;
    private final RaftHost host;
    private final HistoryRetention historyRetention;
    private final SessionCache sessionCache;
    private final Consumer<RegionPeer> onChange;
    private final ChecksumWorker checksumWorker;
    private final Map<RegionId, RegionPeer> peers = new ConcurrentHashMap<>();

    private final ProposalLimiter proposalLimiter;
    private final InstallGate installGate;

    /** The regions that this store leads, by start key. Rebuilt on the first use after a change. */
    private volatile Supplier<NavigableMap<Bytes, RegionPeer>> leaders =
            Collections::emptyNavigableMap;

    private final Set<RegionPeer> childrenToStart = ConcurrentHashMap.newKeySet();
    private final Set<RegionPeer> changed = ConcurrentHashMap.newKeySet();
    private final Runnable reportChanges;
    private volatile CompletableFuture<Boolean> startup = CompletableFuture.completedFuture(true);
    private volatile @Nullable Consumer<List<RegionPeer>> listener; // null unless running

    private volatile BiConsumer<RegionPeer, ChecksumResults.Result> onChecksum =
            (peer, result) -> {};
    private volatile BiFunction<RegionPeer, Long, CompletableFuture<Boolean>> exportCheck =
            (peer, receiverStoreId) -> CompletableFuture.completedFuture(true);

    /** Makes a split atomic for overlap checks. */
    private final Object splitLock = new Object();

    /**
     * Creates an empty registry.
     *
     * @param host runs the Raft groups
     * @param onChange called on a replica's apply thread when its leader, range or configuration
     *     changes; must not block
     * @param onFatal called if a consistency check detects corruption
     */
    public PeerRegistry(
            ControlLoop loop,
            StorageEngine engine,
            long storeId,
            RaftHost host,
            HistoryRetention historyRetention,
            SessionCache sessionCache,
            TimeSource clock,
            StoreClocks clocks,
            Consumer<RegionPeer> onChange,
            Consumer<Throwable> onFatal) {
        this.loop = loop;
        this.reportChanges = new CoalescingTrigger(loop, this::deliverChanges);
        this.clocks = clocks;
        this.installGate = new InstallGate(clock::nanoTime);
        this.engine = engine;
        this.storeId = storeId;
        this.host = host;
        this.proposalLimiter = new ProposalLimiter(host.proposalExecutor());
        this.historyRetention = historyRetention;
        this.sessionCache = sessionCache;
        this.onChange = onChange;

        this.checksumWorker = new ChecksumWorker(loop.scheduler(), engine, onFatal);
    }

    /**
     * Starts the stored replicas, and completes any interrupted removals. Blocks.
     *
     * @param onRegistered runs when the replicas can be found, before any has started
     * @param onLoop from now on, receives the replicas that have changed
     */
    public void startAll(Runnable onRegistered, Consumer<List<RegionPeer>> onLoop) {
        startup = new CompletableFuture<>();
        try {
            registerStored();
            onRegistered.run();
            List.copyOf(peers.values()).forEach(this::start);
            listener = onLoop;
            reportChanges.run();
        } finally {
            startup.complete(true);
        }
    }

    /** Completes when {@link #startAll} is not running. */
    public CompletableFuture<?> startup() {
        return startup;
    }

    /** All replicas are registered first, because a replayed split or merge involves two. */
    private void registerStored() {
        new HashMap<>(engine.regions())
                .forEach((id, stored) -> {
                    Region descriptor = RegionDescriptors.parse(id, stored);
                    Peer self = RegionDescriptors.peerOn(descriptor, storeId);
                    if (isUnflushedChild(id, descriptor)) {
                        engine.destroyer().discard(id); // the parent replays the split
                    } else if (self == null
                            || engine.installStates().isBeingDestroyed(id)
                            || engine.applyState(id).mergePhase() == MergePhase.MERGED) {
                        destroyData(newPeer(descriptor, Peer.getDefaultInstance()));
                    } else {
                        RegionPeer stopped = newPeer(descriptor, self);
                        stopped.metadata().publishBounds();
                        peers.put(id, stopped);
                    }
                });
    }

    private boolean isUnflushedChild(RegionId id, Region descriptor) {
        return descriptor.getEpoch().getVersion() > 1
                && engine.appliedIndex(id) == 0
                && !engine.installStates().isInstalling(id)
                && engine.raftLogs().log(id).snapshot() != null;
    }

    RegionPeer newPeer(Region descriptor, Peer self) {
        return new RegionPeer(
                loop.scheduler(),
                engine,
                descriptor,
                self,
                proposalLimiter,
                clocks,
                historyRetention,
                sessionCache,
                this::onChanged);
    }

    public InstallGate installGate() {
        return installGate;
    }

    /** Returns the clock on which the region time of all replicas is based. */
    public ElapsedClock elapsedClock() {
        return clocks.elapsed();
    }

    public ChecksumWorker checksumWorker() {
        return checksumWorker;
    }

    /** Sets the receiver of the checksums that the replicas compute. It must not block. */
    public void observeChecksums(BiConsumer<RegionPeer, ChecksumResults.Result> observer) {
        onChecksum = observer;
    }

    /** Sets the implementation of {@link io.flaredb.raft.StateMachine#checkBeforeExport}. */
    public void setExportCheck(BiFunction<RegionPeer, Long, CompletableFuture<Boolean>> check) {
        exportCheck = check;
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
            Futures.started(() -> peer.group().snapshot())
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

    void checkNoOverlap(RegionPeer created) {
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

    /**
     * Returns whether a region's right neighbor on this store may be a child that has never had a
     * leader.
     */
    public boolean hasLeaderlessChild(RegionPeer parent) {
        Bytes end = parent.range().endExclusive();
        return !end.isEmpty()
                && peers.values().stream()
                        .filter(right ->
                                right.range().startInclusive().equals(end)
                                        && right.epochVersion() > 1
                                        && right.state().leader() == null
                                        && !engine.installStates().isInstalling(right.id())
                                        && engine.appliedIndex(right.id()) > 0)
                        .map(right -> engine.raftLogs().log(right.id()))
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
            loop.execute(replica.proposer()::announceCommit);
            Peer self =
                    engine.installStates().hasTombstone(id)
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
                engine.destroyer().destroy(id, RegionDescriptors.rangeOf(descriptor));
                return;
            }
            RegionPeer child = newPeer(descriptor, self);
            child.clock().resetTo(engine.applyState(id).regionTimeMillis());
            child.dispute().inherit(replica.dispute());
            child.pins().inherit(replica.pins(), child.range());
            synchronized (splitLock) {
                peers.put(id, child);
            }
            replica.metadata().publishBounds(); // before the child can accept a write
            replica.pins().retain(replica.range());
            childrenToStart.add(child);
            reportChanges.run();
        }

        @Override
        public void beforeMerge(RegionId sourceId) {
            RegionPeer source = Objects.requireNonNull(peers.get(sourceId));
            replica.dispute().inherit(source.dispute());
            replica.pins().merge(replica.range(), source.pins(), source.range());
            replica.stateMachine().leaseCounts().absorb(source.stateMachine().leaseCounts());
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
            return hasLeaderlessChild(replica) && engine.spaceGuard().hasAmpleSpace();
        }
    }

    /** Rejects a request while the registry may not contain all stored replicas. */
    public void checkRunning() {
        if (listener == null) {
            throw new ChangeRejectedException("this store is starting or stopping", null);
        }
    }

    boolean isChildToStart(RegionPeer peer) {
        return childrenToStart.contains(peer);
    }

    /** Registers a replica and starts its group. Blocks. */
    void start(RegionPeer peer) {
        childrenToStart.remove(peer);
        peer.metadata().publishBounds();
        Region region = peer.descriptor();
        RaftConfiguration initial =
                region.getEpoch().getConfVersion() == RegionDescriptors.FIRST_CONF_VERSION
                        ? new RaftConfiguration(peer.metadata().peers())
                        : RaftConfiguration.UNKNOWN;
        RegionStateMachine machine =
                new RegionStateMachine(
                        new RegionStateMachine.Replica(
                                engine,
                                peer.stateMachine(),
                                peer.metadata(),
                                peer.checksums(),
                                checksumWorker,
                                peer.clock(),
                                peer.downtime(),
                                peer.pins(),
                                installGate,
                                receiverStoreId -> exportCheck.apply(peer, receiverStoreId),
                                peer.dispute()::differingStoreIds,
                                new LocalNeighbors(peer),
                                loop::signal));
        peer.checksums().setListener(result -> onChecksum.accept(peer, result));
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

        leaders = Suppliers.memoize(this::indexLeaders);
        peer.dispute().update();
        peer.tenure(); // ends the previous one
        onChange.accept(peer);
        changed.add(peer);
        reportChanges.run();
        loop.signal();
    }

    private void deliverChanges() {
        Consumer<List<RegionPeer>> current = listener;
        if (current != null) {
            List<RegionPeer> batch = List.copyOf(changed);
            batch.forEach(changed::remove);
            current.accept(batch);
        }
    }

    void unregister(RegionPeer peer) {
        peers.remove(peer.id());
        childrenToStart.remove(peer);
    }

    /** Stops an unregistered replica and deletes its data. Blocks. */
    void destroy(RegionPeer peer) {
        peer.remove();
        destroyData(peer);
    }

    private void destroyData(RegionPeer peer) {
        engine.destroyer().destroy(peer.id(), peer.range());
    }

    /**
     * Stops checking replicas. The caller must then close the Raft host, and finally the engine,
     * which waits for running checks.
     */
    public void close() {
        listener = null;
        checksumWorker.close();
    }
}
