package io.flaredb.server.change;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.bytes.internal.Namespace;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.region.SplitRegionResponse;
import io.flaredb.rpc.bytes.ByteStrings;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.server.region.RegionDescriptors;
import io.flaredb.server.region.RegionErrors;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.RegionId;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;

/** Splits a region with one log entry, and waits briefly for the child's leader. */
final class RegionSplit extends RangeProcedure<SplitRegionResponse> {
    private static final Duration ELECTION_WAIT = Duration.ofSeconds(2);

    /** Half of the time after which the placement driver may protect a prefix around the key. */
    private static final Duration ADMISSION_LIFETIME = Duration.ofSeconds(30);

    private enum State {
        ALLOCATING_IDS,
        LOGGING_TICK,
        FLUSHING,
        SPLITTING,
        STARTING_CHILD,
        ELECTING_CHILD
    }

    private final ReplicaFlusher flusher;
    private final RangeChangeCoordinator.ChildAllocator allocator;
    private final Bytes key;
    private final Region.Builder child;
    private final long startNanos = loop.scheduler().nanoTime();

    RegionSplit(
            ChangeContext context,
            ReplicaFlusher flusher,
            RangeChangeCoordinator.ChildAllocator allocator,
            RegionPeer parent,
            Bytes key,
            boolean autoMerge) {
        super(context, parent);
        this.flusher = flusher;
        this.allocator = allocator;
        this.key = key;
        this.child = Region.newBuilder().setAutoMerge(autoMerge);
    }

    @Override
    void onSynced() {
        checkSplit();
        enter(
                State.ALLOCATING_IDS,
                loop.offload(() -> allocator.allocate(descriptor, key)),
                this::onAllocated);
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
        if (flusher.regions().hasLeaderlessChild(region)) {
            throw RegionErrors.serverIsBusy(
                    RejectionReason.CHANGE_NOT_READY,
                    "the right neighbor of region %s has not elected a leader yet"
                            .formatted(region.id()));
        }
    }

    private void onAllocated(Region ids) {
        child.mergeFrom(ids)
                .setStartKey(ByteStrings.toProto(key))
                .setEndKey(descriptor.getEndKey());
        child.getEpochBuilder()
                .setConfVersion(RegionDescriptors.FIRST_CONF_VERSION)
                .setVersion(descriptor.getEpoch().getVersion() + 1);
        awaitReplicas(
                State.LOGGING_TICK,
                region.propose(new RaftCommand.Tick()),
                FLUSH_TIMEOUT,
                this::flush);
    }

    /** Writes pause during the split's own flush, so most of the work is done first. */
    private void flush() {
        long index = flusher.engine().appliedIndex(region.id());
        awaitReplicas(
                State.FLUSHING,
                flusher.flushMajority(descriptor, index),
                FLUSH_TIMEOUT,
                () -> split(index));
    }

    private void split(long flushedIndex) {
        CompletableFuture<Void> started = flusher.flushMajority(child.build(), flushedIndex);
        proposeWhenIdle(
                State.SPLITTING,
                new RaftCommand.Split(childId(), key, Bytes.wrap(child.build().toByteArray())),
                () -> awaitChild(started));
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

    /** If the remaining states fail, the child elects a leader after an election timeout. */
    private void awaitChild(CompletableFuture<Void> started) {
        region.proposer().setDrainingTransactions(false);
        CHANGE_LOG.log("region {}: split off region {}", region.id(), childId());
        enter(
                State.STARTING_CHILD,
                loop.within(ELECTION_WAIT, started.handle((_, _) -> true)),
                this::elect,
                _ -> respond());
    }

    private void elect() {
        RegionPeer replica = flusher.regions().find(childId());
        if (replica == null || !replica.isRunning()) {
            respond();
            return;
        }
        loop.offload(replica.group()::startFirstElection);
        enter(
                State.ELECTING_CHILD,
                loop.until(ELECTION_WAIT, () -> replica.state().leader() != null),
                this::respond);
    }

    private void respond() {
        finish(
                SplitRegionResponse.newBuilder()
                        .setLeft(region.descriptor())
                        .setRight(child)
                        .build());
    }

    private RegionId childId() {
        return new RegionId(child.getId());
    }
}
