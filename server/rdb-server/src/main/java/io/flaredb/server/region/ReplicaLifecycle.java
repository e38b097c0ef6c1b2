package io.flaredb.server.region;

import static io.flaredb.server.control.Coroutine.await;

import io.flaredb.net.flow.Futures;
import io.flaredb.proto.epoch.RegionEpochs;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.raft.log.RaftLogEditor;
import io.flaredb.rpc.logging.LogBurstLimiter;
import io.flaredb.server.control.ChangeRejectedException;
import io.flaredb.server.control.ControlLoop;
import io.flaredb.storage.FailPoint;
import io.flaredb.storage.NotWritableException;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.StorageException;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.meta.MergePhase;
import io.flaredb.storage.raftlog.HardState;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;

/**
 * Creates and removes the replicas of this store. Changes run one at a time, because a new replica
 * may take over the keys of one that is being deleted.
 *
 * <p>Any thread may request a change. The documented exceptions fail its future.
 */
public final class ReplicaLifecycle implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(ReplicaLifecycle.class);
    private static final LogBurstLimiter REMOVAL_LOG =
            new LogBurstLimiter(log, Level.INFO, "replica removals");

    private static final long MAX_REGION_BYTES = 1L << 60;

    private final ControlLoop loop;
    private final ExecutorService disk;
    private final StorageEngine engine;
    private final long storeId;
    private final PeerRegistry regions;
    private final Consumer<Throwable> onFatal;
    private volatile boolean closed;

    // Confined to the loop.
    private final Map<RegionId, PendingSnapshot> pendingSnapshots = new HashMap<>();
    private final Set<RegionPeer> confirmedRemovals = new HashSet<>();
    private final Set<RegionPeer> queued = new HashSet<>(); // for a change that the log requires
    private CompletableFuture<Boolean> lastChange = CompletableFuture.completedFuture(false);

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
     * The outcome of a change's checks.
     *
     * @param obsolete the replica to destroy first
     * @param store writes the new replica to disk, and returns it
     */
    private record Plan(@Nullable RegionPeer obsolete, @Nullable Supplier<RegionPeer> store) {
        static final Plan NOTHING = new Plan(null, null);
    }

    /** Creates the lifecycle. It calls {@code onFatal} if a change that the log requires fails. */
    public ReplicaLifecycle(
            ControlLoop loop,
            StorageEngine engine,
            long storeId,
            PeerRegistry regions,
            Consumer<Throwable> onFatal) {
        this.loop = loop;
        this.disk = loop.scheduler().newSerialExecutor("replica-lifecycle");
        this.engine = engine;
        this.storeId = storeId;
        this.regions = regions;
        this.onFatal = onFatal;
        disk.execute(() -> {}); // the process may be unable to start a thread later
    }

    private CompletableFuture<?> enqueue(long regionId, Supplier<Plan> checks) {
        return loop.submit(() -> {
            regions.checkRunning();
            lastChange = startChange(new RegionId(regionId), checks);
            return lastChange;
        });
    }

    /** The result is whether a replica has started. */
    private CompletableFuture<Boolean> startChange(RegionId region, Supplier<Plan> checks) {
        return loop.start(
                "ReplicaChange",
                region,
                () -> {
                    await("QUEUED", Futures.settled(lastChange));
                    Plan plan = checks.get();
                    if (plan.obsolete() != null) {
                        destroy(plan.obsolete());
                    }
                    if (plan.store() == null) {
                        return false;
                    }
                    RegionPeer stored =
                            await("STORING", CompletableFuture.supplyAsync(plan.store(), disk));
                    await(
                            "STARTING",
                            CompletableFuture.runAsync(() -> regions.start(stored), disk));
                    return true;
                });
    }

    private void destroy(RegionPeer peer) {
        if (peer.mergePhase() != MergePhase.MERGED) {
            REMOVAL_LOG.log(
                    "removing peer {} of region {} from this store",
                    Long.toUnsignedString(peer.self().getId()),
                    peer.id());
        }
        regions.unregister(peer);
        pendingSnapshots.values().removeIf(each -> each.peer() == peer);
        confirmedRemovals.remove(peer);
        await("DESTROYING", CompletableFuture.runAsync(() -> regions.destroy(peer), disk));
    }

    /**
     * Starts the children of splits, and removes the replicas that the log has ended. Loop only.
     */
    public void followLog() {
        for (RegionPeer peer : regions.all()) {
            if (planFromLog(peer) != Plan.NOTHING && !queued.contains(peer)) {
                if (peer.mergePhase() == MergePhase.MERGED) {
                    FailPoint.MERGE_APPLIED.reached();
                }
                lastChange =
                        startChange(
                                        peer.id(),
                                        () -> {
                                            queued.remove(peer);
                                            return planFromLog(peer);
                                        })
                                .exceptionally(failure -> {
                                    onFatal.accept(failure);
                                    return false;
                                });
                queued.add(peer);
            }
        }
    }

    private Plan planFromLog(RegionPeer peer) {
        if (regions.find(peer.id()) != peer) {
            return Plan.NOTHING;
        }
        if (peer.mergePhase() == MergePhase.MERGED
                || !peer.descriptor().getPeersList().contains(peer.self())) {
            return new Plan(peer, null);
        }
        return regions.isChildToStart(peer) ? new Plan(null, () -> peer) : Plan.NOTHING;
    }

    /**
     * Records that the current leader lists a peer neither as a voter nor as joining. That
     * overrides the replica's own voters: a snapshot that was in flight during the removal has the
     * new descriptor but the old voters, and no entry follows it. Loop only.
     */
    public void markRemovalConfirmed(RegionPeer replica) {
        if (regions.find(replica.id()) == replica) {
            confirmedRemovals.add(replica);
        }
    }

    /**
     * Creates an empty replica that waits for the region's leader. Idempotent. The caller must have
     * confirmed the addition with the region's group.
     *
     * @param region the leader's descriptor
     * @param self the new peer
     * @param sizeBytes the approximate size of the region
     * @param removed the only replica that the new one may replace, whose removal the group has
     *     confirmed. Another may be a voter that has not applied its own addition.
     * @throws IllegalArgumentException if the replica is invalid or conflicts with an existing one
     * @throws ChangeRejectedException if the store is stopping, lacks disk space, or has not
     *     started its stored replicas, which may include this region
     */
    public CompletableFuture<?> create(
            Region region, Peer self, long sizeBytes, @Nullable RegionPeer removed) {
        return enqueue(region.getId(), () -> planCreation(region, self, sizeBytes, removed));
    }

    private Plan planCreation(
            Region region, Peer self, long sizeBytes, @Nullable RegionPeer removed) {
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
        RegionPeer created = regions.newPeer(withPeer(region, self), self);
        validate(created);
        if (!region.getPeersList().contains(self)) {
            created.metadata().assumeMembership(region);
        }
        regions.checkNoOverlap(created);
        RegionPeer existing = regions.find(created.id());
        if (existing != null && existing.self().equals(self)) {
            return Plan.NOTHING;
        }
        if (existing != null) {
            checkReplaceable(existing, region, removed);
        }
        long nowNanos = loop.scheduler().nanoTime();
        pendingSnapshots
                .keySet()
                .removeIf(id -> id.equals(created.id()) || regions.find(id) == null);
        long pendingBytes =
                pendingSnapshots.values().stream()
                        .mapToLong(each -> each.pendingBytes(nowNanos))
                        .sum();
        pendingSnapshots.put(created.id(), new PendingSnapshot(created, sizeBytes, nowNanos));
        return new Plan(existing, () -> storeEmpty(created, sizeBytes + pendingBytes));
    }

    private RegionPeer storeEmpty(RegionPeer created, long neededBytes) {
        // The replaced replica may have applied a split while it stopped.
        regions.checkNoOverlap(created);

        // The estimate includes deleted data, so this check is conservative. A snapshot that does
        // not fit would be retried repeatedly and block other configuration changes.
        try {
            engine.spaceGuard().checkSpaceFor(neededBytes);
        } catch (NotWritableException e) {
            throw new ChangeRejectedException(String.valueOf(e.getMessage()), e);
        }
        discardSeed(created.id());
        FailPoint.CREATING.reached();
        engine.putRegion(created.id(), created.descriptor().toByteArray());
        FailPoint.CREATED.reached();
        return created;
    }

    /**
     * Creates a member of a region whose split this store has skipped. It fetches its data from any
     * replica before it votes.
     *
     * @throws IllegalArgumentException if it overlaps a replica, or may have voted before
     */
    public CompletableFuture<?> createMissing(Region region, Peer self) {
        return enqueue(
                region.getId(),
                () -> {
                    RegionPeer created = regions.newPeer(region, self);
                    validate(created);
                    regions.checkNoOverlap(created);
                    return new Plan(null, () -> storeMissing(created));
                });
    }

    private RegionPeer storeMissing(RegionPeer created) {
        if (regions.find(created.id()) != null
                || engine.installStates().hasTombstone(created.id())) {
            throw new IllegalArgumentException(
                    "this store has or had a replica of region " + created.id());
        }
        discardSeed(created.id());
        engine.raftLogs().log(created.id()).save(new HardState(RaftLogEditor.SEED_TERM, ""));
        engine.installStates().requireSnapshot(created.id());
        engine.putRegion(created.id(), created.descriptor().toByteArray());
        return created;
    }

    /** Removes the replica of a region that a merge has ended, unless its target still needs it. */
    public CompletableFuture<?> removeMerged(RegionPeer source) {
        return enqueue(
                source.id().value(),
                () ->
                        regions.find(source.id()) == source && !isNeededByTarget(source)
                                ? new Plan(source, null)
                                : Plan.NOTHING);
    }

    /**
     * Removes a replica and its data, unless the replica belongs to a different peer. Idempotent.
     * The caller must have confirmed the removal with the region's group.
     *
     * @param region the leader's descriptor
     * @param target the peer to remove
     * @throws IllegalArgumentException if the descriptor lists the peer, or the peer has since
     *     become a voter
     */
    public CompletableFuture<?> remove(Region region, Peer target) {
        return enqueue(region.getId(), () -> planRemoval(region, target));
    }

    private Plan planRemoval(Region region, Peer target) {
        checkOmits(region, target);
        RegionPeer existing = regions.find(new RegionId(region.getId()));
        if (existing == null || !existing.self().equals(target)) {
            return Plan.NOTHING;
        }
        if (isVoter(existing, region)) {
            throw new IllegalArgumentException(
                    "peer %s is a voter in region %s"
                            .formatted(Long.toUnsignedString(target.getId()), existing.id()));
        }
        return new Plan(existing, null);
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
    public CompletableFuture<?> reinstate(
            Region descriptor, @Nullable Peer source, Runnable extendLog) {
        return enqueue(descriptor.getId(), () -> planRecovery(descriptor, source, extendLog));
    }

    private Plan planRecovery(Region descriptor, @Nullable Peer source, Runnable extendLog) {
        Peer self = descriptor.getPeers(0);

        RegionPeer recovered = regions.newPeer(descriptor, self);
        validate(recovered);
        RegionPeer existing = regions.find(recovered.id());
        if (existing != null
                && (isNeededByTarget(existing) || existing.mergePhase() == MergePhase.MERGED)) {
            throw new ChangeRejectedException("its left neighbor must finish a merge first", null);
        }
        if (source == null) {
            regions.checkNoOverlap(recovered);
            return new Plan(
                    existing,
                    () -> {
                        regions.checkNoOverlap(recovered); // as in storeEmpty
                        discardSeed(recovered.id());
                        extendLog.run();
                        return storeRecovered(descriptor);
                    });
        }
        if (existing == null || !existing.self().equals(source)) {
            throw new ChangeRejectedException(
                    "this store does not have peer " + Long.toUnsignedString(source.getId()), null);
        }
        return new Plan(
                null,
                () -> {
                    stopAndRun(existing, extendLog);
                    return storeRecovered(existing.metadata().toStored(descriptor));
                });
    }

    private RegionPeer storeRecovered(Region stored) {
        FailPoint.RECOVERY_LOGGED.reached();
        engine.putRegion(new RegionId(stored.getId()), stored.toByteArray());
        FailPoint.RECOVERY_STORED.reached();
        return regions.newPeer(stored, stored.getPeers(0));
    }

    /**
     * Like {@link #reinstate}, for a region whose keys a recovered parent has left on this store.
     * The parent's log may have contained the split.
     *
     * @throws IllegalArgumentException while the parent still owns the keys
     */
    public CompletableFuture<?> reinstateChild(Region descriptor, Runnable extendLog) {
        Runnable flushAndExtend =
                () -> {
                    engine.replicas().flush(); // the parent must not take the keys back
                    extendLog.run();
                };
        return enqueue(
                descriptor.getId(),
                () -> {
                    RegionPeer child = regions.newPeer(descriptor, descriptor.getPeers(0));
                    regions.checkNoOverlap(child);
                    RegionPeer existing = regions.find(child.id());
                    return planRecovery(
                            descriptor, existing == null ? null : existing.self(), flushAndExtend);
                });
    }

    /**
     * Stops a damaged replica, and restarts it without its data, so that it fetches a snapshot. It
     * keeps its peer ID, votes and log, so the membership does not change and no acknowledged entry
     * is lost.
     *
     * @param sources the peers to ask first
     * @throws ChangeRejectedException during a merge, which reads the data of both regions, or if a
     *     source has been removed, because this may now be the last copy
     */
    public CompletableFuture<?> rebuild(RegionPeer damaged, List<Peer> sources) {
        return enqueue(
                damaged.id().value(),
                () ->
                        regions.find(damaged.id()) == damaged
                                ? new Plan(null, () -> discardData(damaged, sources))
                                : Plan.NOTHING);
    }

    private RegionPeer discardData(RegionPeer damaged, List<Peer> sources) {
        checkCanRebuild(damaged, sources);
        stopAndRun(
                damaged,
                () -> {
                    // It has applied more entries while it stopped.
                    checkCanRebuild(damaged, sources);
                    if (tryQuarantine(damaged)) {
                        engine.installStates().requireSnapshot(damaged.id());
                    } else {
                        engine.installer()
                                .deleteDataAndRequireSnapshot(damaged.id(), damaged.range());
                    }
                });
        RegionPeer empty = copyOf(damaged);
        empty.metadata().preferSnapshotsFrom(sources);
        return empty;
    }

    private static void checkCanRebuild(RegionPeer replica, List<Peer> sources) {
        if (replica.mergePhase() != MergePhase.NONE) {
            throw new ChangeRejectedException("the replica is in a merge", null);
        }
        if (!replica.descriptor().getPeersList().containsAll(sources)) {
            throw new ChangeRejectedException("a replica of the majority has been removed", null);
        }
    }

    /** Returns false if the copy has failed, usually for lack of disk space. */
    private boolean tryQuarantine(RegionPeer damaged) {
        try {
            Path copy = engine.exporter().quarantine(damaged.id(), damaged.range(), () -> closed);
            log.warn(
                    "region {}: saved the differing data in {}; delete it after the analysis",
                    damaged.id(),
                    copy);
            return true;
        } catch (StorageException e) {
            log.warn("region {}: cannot save the differing data: {}", damaged.id(), e.getMessage());
            return false;
        }
    }

    private RegionPeer copyOf(RegionPeer stopped) {
        return regions.newPeer(stopped.metadata().toStored(stopped.descriptor()), stopped.self());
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

    private void checkReplaceable(
            RegionPeer existing, Region region, @Nullable RegionPeer removed) {
        boolean member = region.getPeersList().contains(existing.self());
        boolean older = RegionEpochs.comparePeers(region, existing.descriptor()) < 0;
        if (existing != removed || member || older || isVoter(existing, region)) {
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
    private boolean isVoter(RegionPeer existing, Region region) {
        return !confirmedRemovals.contains(existing)
                && existing.committedVoters().contains(RegionDescriptors.raftPeer(existing.self()))
                && RegionEpochs.comparePeers(region, existing.descriptor()) <= 0;
    }

    /** Throws {@link IllegalArgumentException} if a descriptor lists a peer. */
    public static void checkOmits(Region region, Peer target) {
        if (region.getPeersList().contains(target)) {
            throw new IllegalArgumentException(
                    "peer %s is a member of region %s"
                            .formatted(
                                    Long.toUnsignedString(target.getId()),
                                    Long.toUnsignedString(region.getId())));
        }
    }

    private static Region withPeer(Region region, Peer peer) {
        List<Peer> existing = region.getPeersList();
        return existing.contains(peer) ? region : region.toBuilder().addPeers(peer).build();
    }

    /**
     * The target's replica reads the source when it applies the merge. During an install, its phase
     * is unknown.
     */
    private boolean isNeededByTarget(RegionPeer source) {
        return source.mergePhase() == MergePhase.FROZEN
                && regions.all().stream()
                        .filter(left ->
                                left.range().endExclusive().equals(source.range().startInclusive()))
                        .anyMatch(left -> {
                            long generation = engine.replicas().generation(left.id());
                            return left.mergePhase() == MergePhase.PREPARED
                                    || engine.installStates().isInstalling(left.id())
                                    || generation != engine.replicas().generation(left.id());
                        });
    }

    /** A crash during a split can leave a seeded log without a descriptor. */
    private void discardSeed(RegionId id) {
        if (engine.raftLogs().log(id).snapshot() != null) {
            engine.destroyer().discard(id);
        }
    }

    /** Stops a replica and edits its log. Restarts the replica if that fails. */
    private void stopAndRun(RegionPeer replica, Runnable edit) {
        replica.remove();
        try {
            if (engine.installStates().isInstalling(replica.id())) {
                throw new ChangeRejectedException("the replica has an incomplete snapshot", null);
            }
            edit.run();
        } catch (RuntimeException e) {
            RegionPeer restarted = copyOf(replica);
            restarted.dispute().inherit(replica.dispute());
            regions.start(restarted);
            throw e;
        }
    }

    /** Waits for the disk work in flight. Call it after the loop has closed. */
    @Override
    public void close() {
        closed = true;
        disk.close();
    }
}
