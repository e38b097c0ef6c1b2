package io.flaredb.server.region;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.internal.Namespace;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.region.SplitRegionResponse;
import io.flaredb.rpc.LogBurstLimiter;
import io.flaredb.storage.RegionId;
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
    private static final long MERGE_SWEEP_MILLIS = 250;
    private static final long RECONCILE_MILLIS = 1_000;

    private final ChangeContext context;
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

    public RangeChangeCoordinator(
            ChangeContext context,
            ChildAllocator allocator,
            ReplicaFlusher flusher,
            ReplicaReconciler reconciler) {
        this.context = context;
        this.allocator = allocator;
        this.flusher = flusher;
        this.reconciler = reconciler;
        this.merges = new MergeCoordinator(flusher.engine(), flusher.regions(), flusher);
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
    public CompletableFuture<SplitRegionResponse> split(
            RegionPeer parent, Bytes key, boolean autoMerge) {
        return context.runExclusively(
                parent,
                () -> new RegionSplit(context, flusher, allocator, parent, key, autoMerge).start());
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
