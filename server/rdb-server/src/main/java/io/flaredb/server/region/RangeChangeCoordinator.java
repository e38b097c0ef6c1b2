package io.flaredb.server.region;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.bytes.internal.Namespace;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.region.SplitRegionResponse;
import io.flaredb.rpc.LogBurstLimiter;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.StorageEngine;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;

/**
 * Splits and merges the regions that this store leads. A region runs one split, merge or
 * configuration change at a time. Thread-safe.
 */
public final class RangeChangeCoordinator {
    private static final Logger log = LoggerFactory.getLogger(RangeChangeCoordinator.class);
    private static final LogBurstLimiter CHANGE_LOG =
            new LogBurstLimiter(log, Level.INFO, "splits and merges");

    static final Duration FLUSH_TIMEOUT = Duration.ofSeconds(8);
    private static final Duration ELECTION_WAIT = Duration.ofSeconds(2);
    private static final long MERGE_SWEEP_MILLIS = 250;
    private static final long RECONCILE_MILLIS = 1_000;

    private final StorageEngine engine;
    private final PeerRegistry regions;
    private final ChildAllocator allocator;
    private final ReplicaFlusher flusher;
    private final ReplicaReconciler reconciler;
    private final MergeCoordinator merges;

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

    /** Creates a coordinator without starting a thread. */
    public RangeChangeCoordinator(
            StorageEngine engine,
            PeerRegistry regions,
            ChildAllocator allocator,
            ReplicaFlusher flusher,
            ReplicaReconciler reconciler) {
        this.engine = engine;
        this.regions = regions;
        this.allocator = allocator;
        this.flusher = flusher;
        this.reconciler = reconciler;
        this.merges = new MergeCoordinator(engine, regions, flusher);
    }

    /**
     * Starts to complete interrupted splits and merges. Call it after the stored replicas have
     * started.
     */
    public void start() {
        flusher.loop().repeat(Duration.ofMillis(MERGE_SWEEP_MILLIS), merges::sweep);
        flusher.loop().repeat(Duration.ofMillis(RECONCILE_MILLIS), reconciler::sweep);
    }

    public void continueMerges() {
        merges.sweep();
    }

    public ReplicaFlusher flusher() {
        return flusher;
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
    public SplitRegionResponse split(RegionPeer parent, Bytes key, boolean autoMerge) {
        return RangeChangeProposer.runExclusively(
                parent,
                proposer -> {
                    checkSplit(parent, key);
                    Region child = childOf(proposer.descriptor(), key, autoMerge);
                    RegionId id = new RegionId(child.getId());
                    // Writes pause during the split's own flush, so most of the work is done first.
                    proposer.awaitReplicas(parent.propose(new RaftCommand.Tick()), FLUSH_TIMEOUT);
                    long index = engine.appliedIndex(parent.id());
                    parent.proposer().announceCommit();
                    proposer.awaitReplicas(
                            flusher.flushMajority(proposer.descriptor(), index), FLUSH_TIMEOUT);
                    CompletableFuture<Void> started = flusher.flushMajority(child, index);
                    proposer.proposeWhenIdle(
                            new RaftCommand.Split(id, key, Bytes.wrap(child.toByteArray())));
                    proposer.close();
                    CHANGE_LOG.log("region {}: split off region {}", parent.id(), id);
                    elect(id, started);
                    return SplitRegionResponse.newBuilder()
                            .setLeft(parent.descriptor())
                            .setRight(child)
                            .build();
                });
    }

    private void checkSplit(RegionPeer parent, Bytes key) {
        String problem = SizeLimits.keyProblem(key.size());
        if (problem != null) {
            throw new IllegalArgumentException(problem);
        }
        parent.view().checkContains(key);
        if (key.equals(parent.range().startInclusive())) {
            throw new IllegalArgumentException(
                    "key %s is already the start of region %s; choose a key inside a region"
                            .formatted(key, parent.id()));
        }
        if (Namespace.isDividedAt(key)) {
            throw new IllegalArgumentException(
                    "key %s is inside the %s, which cannot be split; choose a key outside it"
                            .formatted(key, Namespace.containing(key)));
        }
        checkCanChange(parent);
        if (regions.hasLeaderlessChild(parent)) {
            throw RegionErrors.serverIsBusy();
        }
    }

    private static void checkCanChange(RegionPeer region) {
        RegionChange.checkNotMerging(region);
        region.checkNotRestoring();
        region.space().checkSpaceForData();
    }

    private static void checkKeepsNamespaceApart(Bytes boundary) {
        Namespace namespace = Namespace.containing(boundary);
        if (namespace != null) {
            throw new IllegalArgumentException(
                    "the %s has its own region, which cannot be merged".formatted(namespace));
        }
    }

    private Region childOf(Region parent, Bytes key, boolean autoMerge) {
        Region.Builder child =
                allocator.allocate(parent, key).toBuilder()
                        .setStartKey(ByteString.copyFrom(key.unsafeArray()))
                        .setEndKey(parent.getEndKey())
                        .setAutoMerge(autoMerge);
        child.getEpochBuilder().setConfVersion(1).setVersion(parent.getEpoch().getVersion() + 1);
        return child.build();
    }

    /** If this fails, the child elects a leader after an election timeout. */
    private void elect(RegionId id, CompletableFuture<Void> started) {
        RegionPeer child = regions.find(id);
        if (child != null && Polling.await(ELECTION_WAIT, started::isDone) && child.isRunning()) {
            child.group().startFirstElection();
            var _ = Polling.await(ELECTION_WAIT, () -> child.state().leader() != null);
        }
    }

    /**
     * Merges a region's right neighbor into it.
     *
     * @return the descriptor of the merged region
     * @throws RegionException if the caller should retry
     * @throws IllegalArgumentException if the regions are not neighbors
     * @throws ChangeRejectedException if they are on different stores, a replica does not respond,
     *     or the source has too many keys with a TTL
     * @throws ChangeFailedException if the outcome is unknown
     */
    public Region merge(RegionPeer target, long sourceRegionId) {
        RegionId source = new RegionId(sourceRegionId);
        try {
            Region merged =
                    RangeChangeProposer.runExclusively(
                            target,
                            proposer -> {
                                checkCanChange(target);
                                checkKeepsNamespaceApart(target.range().startInclusive());
                                checkKeepsNamespaceApart(target.range().endExclusive());
                                return merges.merge(proposer, source);
                            });
            CHANGE_LOG.log("region {}: merged with region {}", target.id(), source);
            return merged;
        } finally {
            merges.sweep(); // aborts an attempt that has failed
        }
    }
}
