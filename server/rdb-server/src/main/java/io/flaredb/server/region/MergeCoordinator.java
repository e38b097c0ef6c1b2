package io.flaredb.server.region;

import io.flaredb.bytes.Bytes;
import io.flaredb.kv.command.MergeSource;
import io.flaredb.kv.command.RaftCommand.Merge;
import io.flaredb.kv.command.RaftCommand.Merge.Step;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.raft.group.RaftGroup;
import io.flaredb.server.control.ChangeRejectedException;
import io.flaredb.storage.FailPoint;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.cas.CasValue;
import io.flaredb.storage.cas.ExpiryEntry;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.meta.ApplyState;
import io.flaredb.storage.meta.MergePhase;
import java.time.Duration;
import java.util.Iterator;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs the two-phase commit of a merge. The target's leader decides. Both regions are on the same
 * stores, so each leader learns the other's steps from its local replica. Thread-safe.
 */
record MergeCoordinator(StorageEngine engine, PeerRegistry regions, ReplicaFlusher flusher) {
    private static final Logger log = LoggerFactory.getLogger(MergeCoordinator.class);

    /** The limit on each of the two waits during which the source may be frozen. */
    private static final Duration FROZEN_TIMEOUT = Duration.ofSeconds(2);

    // One apply batch rewrites the source's keys that have a TTL.
    private static final int MAX_TTL_KEYS = 100_000;
    private static final long MAX_TTL_BYTES = 16L << 20;

    /** See {@link RangeChangeCoordinator#merge}. */
    Region merge(RangeChangeProposer proposer, RegionId sourceId) {
        RegionPeer target = proposer.region();
        RegionPeer source = regions.find(sourceId);
        if (source == null) {
            throw notOnSameStores(target, sourceId);
        }
        // A replica that is replaying its log could show the frozen state of an earlier attempt.
        proposer.awaitReplicas(
                Futures.started(() -> source.group().readIndex(RaftGroup.Consistency.READ_INDEX))
                        .exceptionally(_ -> {
                            throw RegionErrors.serverIsBusy();
                        }),
                FROZEN_TIMEOUT);
        Region right = source.descriptor();
        checkNeighbors(proposer, source, right);
        checkContent(target, source);
        // Finds a failed replica, and does most of the flushing, while the source still serves.
        proposer.awaitReplicas(
                CompletableFuture.allOf(
                        flusher.flushAllUnlessIdle(proposer.descriptor()),
                        flusher.flushAllUnlessIdle(right)),
                RangeChangeCoordinator.FLUSH_TIMEOUT);

        MergeSource attempt = attemptOf(right);
        proposer.proposeWhenIdle(new Merge(Step.PREPARE, attempt));
        FailPoint.MERGE_PREPARED.reached();
        if (!Polling.await(FROZEN_TIMEOUT, () -> source.mergePhase() == MergePhase.FROZEN)
                || source.stateMachine().bounds().version() != attempt.version()) {
            throw RegionErrors.serverIsBusy(
                    Duration.ZERO,
                    "region " + sourceId + " is busy with transactions or another change");
        }
        CompletableFuture<Void> flushed =
                CompletableFuture.allOf(
                        flusher.flushAll(proposer.descriptor()), flusher.flushAll(right));
        checkContent(target, source);
        proposer.awaitReplicas(flushed, FROZEN_TIMEOUT);
        FailPoint.MERGE_FROZEN.reached();
        proposer.proposeWhenIdle(new Merge(Step.COMMIT, attempt));
        return target.descriptor();
    }

    static MergeSource attemptOf(Region source) {
        return new MergeSource(
                new RegionId(source.getId()),
                source.getEpoch().getVersion(),
                source.getEpoch().getConfVersion());
    }

    private static void checkNeighbors(
            RangeChangeProposer target, RegionPeer source, Region right) {
        Region left = target.descriptor();
        if (left.getEndKey().isEmpty() || !left.getEndKey().equals(right.getStartKey())) {
            throw new IllegalArgumentException(
                    "region %s is not the right neighbor of region %s; only neighbors can be merged"
                            .formatted(source.id(), target.region().id()));
        }
        if (!storesOf(left).equals(storesOf(right))) {
            throw notOnSameStores(target.region(), source.id());
        }
        source.checkNotRestoring();
        if (source.mergePhase() != MergePhase.NONE || source.metadata().isMembershipAssumed()) {
            throw RegionErrors.serverIsBusy();
        }
    }

    private static Set<Long> storesOf(Region region) {
        return region.getPeersList().stream().map(Peer::getStoreId).collect(Collectors.toSet());
    }

    private static ChangeRejectedException notOnSameStores(RegionPeer target, RegionId source) {
        return new ChangeRejectedException(
                "regions %s and %s are not on the same stores".formatted(target.id(), source),
                null);
    }

    private void checkContent(RegionPeer target, RegionPeer source) {
        int keys = 0;
        long bytes = 0;
        for (Iterator<ExpiryEntry> all = engine.replicas().deadlines(source.range()).iterator();
                all.hasNext(); ) {
            Bytes key = all.next().key();
            CasValue record = engine.getVersioned(key);
            bytes += key.size() + (record == null ? 0 : record.value().size());
            if (++keys > MAX_TTL_KEYS || bytes > MAX_TTL_BYTES) {
                throw new ChangeRejectedException(
                        "region %s has too many keys with a TTL to be merged; the maximum is %d keys and %d MiB"
                                .formatted(source.id(), MAX_TTL_KEYS, MAX_TTL_BYTES >> 20),
                        null);
            }
        }
        // A lease below the merged region's version base could not be renewed.
        int order =
                Long.compareUnsigned(
                        engine.applyState(target.id()).versionBase(),
                        engine.applyState(source.id()).versionBase());
        RegionPeer older = order < 0 ? target : source;
        if (order != 0 && older.stateMachine().leaseCounts().total() > 0) {
            throw new ChangeRejectedException(
                    "region %s has leases that would end, because its neighbor has had an unsafe recovery"
                            .formatted(older.id()),
                    null);
        }
    }

    /** Starts the steps that are due in the regions that this store leads. Never blocks. */
    void sweep() {
        for (RegionPeer target : regions.all()) {
            ApplyState state = engine.applyState(target.id());
            MergeSource attempt = MergeSource.of(state);
            RegionPeer source = regions.find(attempt.id());
            boolean isPending = source != null && !hasLeftEpoch(source.descriptor(), attempt);
            if (state.mergePhase() == MergePhase.PREPARED) {
                start(
                        target,
                        new Merge(
                                Step.ABORT, attempt)); // excluded while its coordinator is running
                if (source != null && isPending && source.mergePhase() == MergePhase.NONE) {
                    start(source, new Merge(Step.FREEZE, attempt));
                }
            } else if (state.mergePhase() == MergePhase.ABORTED) {
                if (source != null && isPending) {
                    start(source, new Merge(Step.RELEASE, attempt));
                } else {
                    start(target, new Merge(Step.FINISH, attempt));
                }
            }
        }
    }

    /**
     * A frozen region keeps its epoch and its replicas, and no region freezes under an old epoch.
     */
    private static boolean hasLeftEpoch(Region source, MergeSource attempt) {
        return source.getEpoch().getVersion() > attempt.version()
                || source.getEpoch().getConfVersion() > attempt.confVersion();
    }

    private void start(RegionPeer region, Merge step) {
        if (!region.isLeader() || region.isChanging()) {
            return;
        }
        Thread.ofVirtual()
                .name("merge-step")
                .start(() -> {
                    try {
                        if (RangeChangeProposer.runExclusively(
                                region, proposer -> run(proposer, step))) {
                            sweep();
                        }
                    } catch (RuntimeException e) {
                        log.debug("region {}: {} failed and will be retried", region.id(), step, e);
                    }
                });
    }

    private boolean run(RangeChangeProposer proposer, Merge step) {
        RegionPeer region = proposer.region();
        if (step.step() == Step.FREEZE) {
            if (region.mergePhase() != MergePhase.NONE
                    || !attemptOf(proposer.descriptor()).equals(step.source())) {
                return false;
            }
            proposer.proposeWhenIdle(step);
            return true;
        }
        if (region.mergePhase() == MergePhase.FROZEN) { // its leases could not be renewed
            region.clock().recordOutageSince(engine.applyState(region.id()).regionTimeMillis());
        }
        return proposer.propose(step);
    }
}
