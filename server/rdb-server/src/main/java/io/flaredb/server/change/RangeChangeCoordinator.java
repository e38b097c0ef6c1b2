package io.flaredb.server.change;

import static io.flaredb.server.control.Coroutine.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.kv.command.MergeSource;
import io.flaredb.kv.command.RaftCommand.Merge;
import io.flaredb.kv.command.RaftCommand.Merge.Step;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.region.SplitRegionResponse;
import io.flaredb.server.region.PeerRegistry;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.meta.ApplyState;
import io.flaredb.storage.meta.MergePhase;
import java.time.Duration;
import java.util.HashSet;
import java.util.Set;
import java.util.concurrent.CompletableFuture;

/**
 * Splits and merges the regions that this store leads. A region runs one split, merge or
 * configuration change at a time. Thread-safe. The documented exceptions fail the futures.
 */
public final class RangeChangeCoordinator {

    private static final Duration SWEEP_INTERVAL = Duration.ofSeconds(1);

    private final ChangeContext context;
    private final StorageEngine engine;
    private final PeerRegistry regions;
    private final ChildAllocator allocator;
    private final ReplicaFlusher flusher;
    private final ReplicaReconciler reconciler;

    /** The peers of aborted targets whose stores have a request in flight. Loop only. */
    private final Set<Peer> notified = new HashSet<>();

    /** Approves a split and allocates the IDs of its child. May block. */
    @FunctionalInterface
    public interface ChildAllocator {
        /**
         * Returns a descriptor with a new region ID, and a new peer on each of the parent's stores.
         *
         * @throws IllegalArgumentException if the region must not be split at this key
         * @throws ChangeRejectedException if the split is not possible now
         */
        Region allocate(Region parent, Bytes key);
    }

    public RangeChangeCoordinator(
            ChangeContext context,
            StorageEngine engine,
            PeerRegistry regions,
            ChildAllocator allocator,
            ReplicaFlusher flusher,
            ReplicaReconciler reconciler) {
        this.context = context;
        this.engine = engine;
        this.regions = regions;
        this.allocator = allocator;
        this.flusher = flusher;
        this.reconciler = reconciler;
    }

    /**
     * Starts to complete interrupted splits and merges. Call it after the stored replicas have
     * started.
     */
    public void start() {
        context.loop.repeat(SWEEP_INTERVAL, this::continueMerges);
        context.loop.repeat(SWEEP_INTERVAL, reconciler::sweep);
    }

    /**
     * Completes when a replica on this store is running and durable up to an index. A leader also
     * appends an entry, from which its followers learn the commit index. Index 0 only checks that
     * the replica runs.
     *
     * @return fails with {@link ChangeRejectedException} if it has not applied that index after
     *     five seconds
     */
    public CompletableFuture<?> flushReplica(RegionId id, Peer peer, long index) {
        return flusher.flushLocal(id, peer, index);
    }

    /**
     * Splits a region, and waits briefly for the child's leader.
     *
     * @param key the start key of the child
     * @param autoMerge whether PD may undo the split
     * @throws RegionException if the caller should retry
     * @throws IllegalArgumentException if the region cannot be split at this key
     * @throws ChangeRejectedException if PD or a majority does not respond
     * @throws ChangeFailedException if the outcome is unknown
     */
    public CompletableFuture<SplitRegionResponse> split(
            RegionPeer parent, Bytes key, boolean autoMerge) {
        return context.runExclusively(
                parent,
                () ->
                        new RegionSplit(
                                        context, engine, regions, flusher, allocator, parent, key,
                                        autoMerge)
                                .start());
    }

    /** Like {@link #merge}, but rejects a merge that would endanger a read snapshot. */
    public CompletableFuture<Region> mergeForScheduler(RegionPeer target, long sourceRegionId) {
        if (!target.pins().wasEverCut()) {
            return merge(target, sourceRegionId);
        }
        return context.loop.spawn(() -> {
            new ReadSnapshotGuard(context.otherStores)
                    .checkMerge(target.descriptor(), sourceRegionId);
            return await(merge(target, sourceRegionId));
        });
    }

    /**
     * Merges a region's right neighbor into it.
     *
     * @return the descriptor of the merged region
     * @throws RegionException if the caller should retry
     * @throws IllegalArgumentException if the regions are not neighbors
     * @throws ChangeRejectedException if they are on different stores, a replica does not respond,
     *     or the merge would end leases
     * @throws ChangeFailedException if the outcome is unknown
     */
    public CompletableFuture<Region> merge(RegionPeer target, long sourceRegionId) {
        RegionId source = new RegionId(sourceRegionId);
        var merged =
                context.runExclusively(
                        target,
                        () ->
                                new RegionMerge(context, engine, regions, flusher, target, source)
                                        .start());
        merged.whenCompleteAsync((_, _) -> continueMerges(), context.loop); // aborts a failed one
        return merged;
    }

    /** Starts the steps that are due in the regions that this store leads. Loop only. */
    public void continueMerges() {
        for (RegionPeer target : regions.all()) {
            ApplyState state = engine.applyState(target.id());
            MergeSource attempt = MergeSource.of(state);
            RegionPeer source = regions.find(attempt.id());
            if (state.mergePhase() == MergePhase.PREPARED) {
                startStep(
                        target,
                        new Merge(
                                Step.ABORT, attempt)); // excluded while its coordinator is running
                if (source != null
                        && !hasLeftEpoch(source.descriptor(), attempt)
                        && source.mergePhase() == MergePhase.NONE) {
                    startStep(source, new Merge(Step.FREEZE, attempt));
                }
            } else if (state.mergePhase() == MergePhase.ABORTED) {
                if (source == null || tryRelease(attempt)) {
                    startStep(target, new Merge(Step.FINISH, attempt));
                } else if (target.isLeader()) {
                    target.descriptor()
                            .getPeersList()
                            .forEach(peer -> reportAbort(target, peer, attempt));
                }
            }
        }
    }

    /**
     * A store's replica of either region may be stuck. The source's leader then cannot see the
     * abort, or the target's leader cannot see the release.
     */
    private void reportAbort(RegionPeer target, Peer peer, MergeSource attempt) {
        if (peer.equals(target.self()) || !notified.add(peer)) {
            return;
        }
        context.otherStores
                .releaseMergeSource(peer.getStoreId(), attempt)
                .whenCompleteAsync(
                        (released, failure) -> {
                            notified.remove(peer);
                            if (failure == null && released) {
                                startStep(target, new Merge(Step.FINISH, attempt));
                            }
                        },
                        context.loop);
    }

    /**
     * Starts to release the source of an aborted merge, if this store leads it. A delayed call has
     * no effect, because a later attempt has a later epoch.
     *
     * @return whether this store's replica shows that the source has been released
     */
    public CompletableFuture<Boolean> releaseSource(MergeSource attempt) {
        return context.loop.submit(() -> CompletableFuture.completedFuture(tryRelease(attempt)));
    }

    private boolean tryRelease(MergeSource attempt) {
        RegionPeer source = regions.find(attempt.id());
        if (source == null) {
            return false;
        }
        if (hasLeftEpoch(source.descriptor(), attempt)) {
            return true;
        }
        startStep(source, new Merge(Step.RELEASE, attempt));
        return false;
    }

    /**
     * A frozen region keeps its epoch and its replicas, and no region freezes under an old epoch.
     */
    private static boolean hasLeftEpoch(Region source, MergeSource attempt) {
        return source.getEpoch().getVersion() > attempt.version()
                || source.getEpoch().getConfVersion() > attempt.confVersion();
    }

    /** The timer repeats a step that fails. */
    private void startStep(RegionPeer region, Merge step) {
        if (region.isLeader() && !context.isChanging(region)) {
            context.runExclusively(
                            region, () -> new MergeStep(context, engine, region, step).start())
                    .thenAccept(applied -> {
                        if (applied) {
                            continueMerges();
                        }
                    });
        }
    }
}
