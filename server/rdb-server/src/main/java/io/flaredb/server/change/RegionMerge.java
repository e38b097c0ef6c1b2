package io.flaredb.server.change;

import static io.flaredb.server.control.Coroutine.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.internal.Namespace;
import io.flaredb.kv.command.MergeSource;
import io.flaredb.kv.command.RaftCommand.Merge;
import io.flaredb.kv.command.RaftCommand.Merge.Step;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.raft.group.RaftGroup;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.server.control.ChangeRejectedException;
import io.flaredb.server.region.PeerRegistry;
import io.flaredb.server.region.RegionErrors;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.FailPoint;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.meta.MergePhase;
import java.time.Duration;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Collectors;

/**
 * Runs the two-phase commit of a merge on the target's leader. Both regions are on the same stores,
 * so each leader learns the other's steps from its local replica. {@link MergeStep} freezes the
 * source, and aborts the merge if this procedure fails.
 */
final class RegionMerge extends RangeProcedure<Region> {
    /** The limit on each of the two waits during which the source may be frozen. */
    private static final Duration FROZEN_TIMEOUT = Duration.ofSeconds(2);

    private final StorageEngine engine;
    private final PeerRegistry regions;
    private final ReplicaFlusher flusher;
    private final RegionId sourceId;

    RegionMerge(
            ChangeContext context,
            StorageEngine engine,
            PeerRegistry regions,
            ReplicaFlusher flusher,
            RegionPeer target,
            RegionId sourceId) {
        super(context, target);
        this.engine = engine;
        this.regions = regions;
        this.flusher = flusher;
        this.sourceId = sourceId;
    }

    @Override
    Region changeRange() {
        checkCanChange();
        checkKeepsNamespaceApart(region.range().startInclusive());
        checkKeepsNamespaceApart(region.range().endExclusive());
        RegionPeer source = readSource();
        Region right = source.descriptor();
        checkNeighbors(source, right);
        await("CHECKING_LEASES", loop.offload(() -> checkLeases(source)));

        // Finds a failed replica, and does most of the flushing, while the source still serves.
        var flushed =
                CompletableFuture.allOf(
                        flusher.flushAllUnlessIdle(descriptor), flusher.flushAllUnlessIdle(right));
        awaitReplicas("FLUSHING", flushed, FLUSH_TIMEOUT);

        proposeWhenIdle("PREPARING", new Merge(Step.PREPARE, attemptOf(right)));
        FailPoint.MERGE_PREPARED.reached();
        var frozen = loop.until(FROZEN_TIMEOUT, () -> source.mergePhase() == MergePhase.FROZEN);
        if (!await("FREEZING_SOURCE", frozen)
                || source.stateMachine().bounds().version() != right.getEpoch().getVersion()) {
            throw RegionErrors.serverIsBusy(
                    RejectionReason.CONFLICTING_CHANGE,
                    "region " + sourceId + " is busy with transactions or another change");
        }

        flushed = CompletableFuture.allOf(flusher.flushAll(descriptor), flusher.flushAll(right));
        await("RECHECKING_LEASES", loop.offload(() -> checkLeases(source)));
        awaitReplicas("FLUSHING_FROZEN", flushed, FROZEN_TIMEOUT);

        FailPoint.MERGE_FROZEN.reached();
        proposeWhenIdle("COMMITTING", new Merge(Step.COMMIT, attemptOf(right)));
        CHANGE_LOG.log("region {}: merged with region {}", region.id(), sourceId);
        return region.descriptor();
    }

    /** Returns the source's replica on this store, once it has caught up with its leader. */
    private RegionPeer readSource() {
        RegionPeer source = regions.find(sourceId);
        if (source == null) {
            throw notOnSameStores();
        }
        // A replica that is replaying its log could show the frozen state of an earlier attempt.
        var read =
                Futures.started(() -> source.group().readIndex(RaftGroup.Consistency.READ_INDEX))
                        .exceptionally(failure -> {
                            // The source's own error would change the client's route to the target.
                            throw RegionErrors.serverIsBusy(
                                    RejectionReason.CHANGE_NOT_READY,
                                    "cannot read the state of region %s: %s"
                                            .formatted(
                                                    sourceId,
                                                    Futures.unwrap(failure).getMessage()));
                        });
        awaitReplicas("READING_SOURCE", read, FROZEN_TIMEOUT);
        return source;
    }

    private static void checkKeepsNamespaceApart(Bytes boundary) {
        Namespace namespace = Namespace.containing(boundary);
        if (namespace != null) {
            throw new IllegalArgumentException(
                    "the %s has its own region, which cannot be merged".formatted(namespace));
        }
    }

    static MergeSource attemptOf(Region source) {
        return new MergeSource(
                new RegionId(source.getId()),
                source.getEpoch().getVersion(),
                source.getEpoch().getConfVersion());
    }

    private void checkNeighbors(RegionPeer source, Region right) {
        if (descriptor.getEndKey().isEmpty()
                || !descriptor.getEndKey().equals(right.getStartKey())) {
            throw new IllegalArgumentException(
                    "region %s is not the right neighbor of region %s; only neighbors can be merged"
                            .formatted(source.id(), region.id()));
        }
        if (!storesOf(descriptor).equals(storesOf(right))) {
            throw notOnSameStores();
        }
        source.dispute().check();
        source.checkNotRestoring();
        if (source.mergePhase() != MergePhase.NONE) {
            throw RegionErrors.serverIsBusy(
                    RejectionReason.CONFLICTING_CHANGE,
                    "region " + source.id() + " is being merged");
        }
        if (source.metadata().isMembershipAssumed()) {
            throw RegionErrors.serverIsBusy(
                    RejectionReason.CHANGE_NOT_READY,
                    "region " + source.id() + " has not confirmed its replicas yet");
        }
    }

    private static Set<Long> storesOf(Region region) {
        return region.getPeersList().stream().map(Peer::getStoreId).collect(Collectors.toSet());
    }

    private ChangeRejectedException notOnSameStores() {
        return new ChangeRejectedException(
                "regions %s and %s are not on the same stores".formatted(region.id(), sourceId));
    }

    private void checkLeases(RegionPeer source) {
        // A lease below the merged region's version base could not be renewed.
        int order =
                Long.compareUnsigned(
                        engine.applyState(region.id()).versionBase(),
                        engine.applyState(source.id()).versionBase());
        RegionPeer older = order < 0 ? region : source;
        if (order != 0 && older.stateMachine().leaseCounts().total() > 0) {
            throw new ChangeRejectedException(
                    "region %s has leases that would end, because its neighbor has had an unsafe recovery"
                            .formatted(older.id()));
        }
    }
}
