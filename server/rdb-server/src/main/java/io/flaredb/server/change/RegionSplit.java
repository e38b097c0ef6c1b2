package io.flaredb.server.change;

import static io.flaredb.server.control.Coroutine.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.bytes.internal.Namespace;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.region.SplitRegionResponse;
import io.flaredb.rpc.bytes.ByteStrings;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.server.region.PeerRegistry;
import io.flaredb.server.region.RegionDescriptors;
import io.flaredb.server.region.RegionErrors;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.StorageEngine;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;

/** Splits a region with one log entry, and waits briefly for the child's leader. */
final class RegionSplit extends RangeProcedure<SplitRegionResponse> {
    private static final Duration ELECTION_WAIT = Duration.ofSeconds(2);

    /** Half of the time after which the placement driver may protect a prefix around the key. */
    private static final Duration ADMISSION_LIFETIME = Duration.ofSeconds(30);

    private final StorageEngine engine;
    private final PeerRegistry regions;
    private final ReplicaFlusher flusher;
    private final RangeChangeCoordinator.ChildAllocator allocator;
    private final Bytes key;
    private final boolean autoMerge;
    private final long startNanos = loop.scheduler().nanoTime();

    RegionSplit(
            ChangeContext context,
            StorageEngine engine,
            PeerRegistry regions,
            ReplicaFlusher flusher,
            RangeChangeCoordinator.ChildAllocator allocator,
            RegionPeer parent,
            Bytes key,
            boolean autoMerge) {
        super(context, parent);
        this.engine = engine;
        this.regions = regions;
        this.flusher = flusher;
        this.allocator = allocator;
        this.key = key;
        this.autoMerge = autoMerge;
    }

    @Override
    SplitRegionResponse changeRange() {
        checkSplit();
        Region child =
                childWith(
                        await(
                                "ALLOCATING_IDS",
                                loop.offload(() -> allocator.allocate(descriptor, key))));
        RegionId childId = new RegionId(child.getId());
        awaitReplicas("LOGGING_TICK", region.propose(new RaftCommand.Tick()), FLUSH_TIMEOUT);

        // Writes pause during the split's own flush, so most of the work is done first.
        long index = engine.appliedIndex(region.id());
        awaitReplicas("FLUSHING", flusher.flushMajority(descriptor, index), FLUSH_TIMEOUT);

        CompletableFuture<Void> childStarted = flusher.flushMajority(child, index);
        proposeWhenIdle(
                "SPLITTING", new RaftCommand.Split(childId, key, Bytes.wrap(child.toByteArray())));
        region.proposer().setDrainingTransactions(false);
        CHANGE_LOG.log("region {}: split off region {}", region.id(), childId);

        electLeader(childId, childStarted);
        return SplitRegionResponse.newBuilder()
                .setLeft(region.descriptor())
                .setRight(child)
                .build();
    }

    private void checkSplit() {
        String problem = SizeLimits.keyProblem(key.size());
        if (problem != null) {
            throw new IllegalArgumentException(problem);
        }
        region.view().checkContains(key);
        if (key.equals(region.range().startInclusive())) {
            throw new IllegalArgumentException(
                    "key %s is already the start of region %s; choose a key inside a region"
                            .formatted(key, region.id()));
        }
        if (Namespace.isDividedAt(key)) {
            throw new IllegalArgumentException(
                    "key %s is inside the %s, which cannot be split; choose a key outside it"
                            .formatted(key, Namespace.containing(key)));
        }
        checkCanChange();
        if (regions.hasLeaderlessChild(region)) {
            throw RegionErrors.serverIsBusy(
                    RejectionReason.CHANGE_NOT_READY,
                    "the right neighbor of region %s has not elected a leader yet"
                            .formatted(region.id()));
        }
    }

    private Region childWith(Region ids) {
        Region.Builder child =
                ids.toBuilder()
                        .setAutoMerge(autoMerge)
                        .setStartKey(ByteStrings.toProto(key))
                        .setEndKey(descriptor.getEndKey());
        child.getEpochBuilder()
                .setConfVersion(RegionDescriptors.FIRST_CONF_VERSION)
                .setVersion(descriptor.getEpoch().getVersion() + 1);
        return child.build();
    }

    @Override
    void checkBeforeProposal() {
        super.checkBeforeProposal();
        if (loop.scheduler().nanoTime() - startNanos > ADMISSION_LIFETIME.toNanos()) {
            throw RegionErrors.serverIsBusy(
                    RejectionReason.CHANGE_NOT_READY,
                    "preparing the split took more than %d s"
                            .formatted(ADMISSION_LIFETIME.toSeconds()));
        }
    }

    /** If this gives up, the child elects a leader after an election timeout. */
    private void electLeader(RegionId childId, CompletableFuture<Void> started) {
        try {
            await("STARTING_CHILD", loop.within(ELECTION_WAIT, Futures.settled(started)));
        } catch (CompletionException timeout) {
            return;
        }
        RegionPeer replica = regions.find(childId);
        if (replica != null && replica.isRunning()) {
            loop.offload(replica.group()::startFirstElection);
            await(
                    "ELECTING_CHILD",
                    loop.until(ELECTION_WAIT, () -> replica.state().leader() != null));
        }
    }
}
