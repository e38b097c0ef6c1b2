package io.flaredb.server.change;

import static io.flaredb.server.control.Coroutine.await;

import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.server.control.ChangeRejectedException;
import io.flaredb.server.control.ControlLoop;
import io.flaredb.server.region.PeerRegistry;
import io.flaredb.server.region.RegionDescriptors;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.StorageEngine;
import java.time.Duration;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;

/** Makes the replicas of a region apply and flush their logs up to an index. Thread-safe. */
public final class ReplicaFlusher {
    private static final Duration APPLY_TIMEOUT = Duration.ofSeconds(5);

    private final ControlLoop loop;
    private final StorageEngine engine;
    private final long storeId;
    private final PeerRegistry regions;
    private final StoreAdminClient otherStores;

    public ReplicaFlusher(
            ControlLoop loop,
            StorageEngine engine,
            long storeId,
            PeerRegistry regions,
            StoreAdminClient otherStores) {
        this.loop = loop;
        this.engine = engine;
        this.storeId = storeId;
        this.regions = regions;
        this.otherStores = otherStores;
    }

    /** Implements {@link RangeChangeCoordinator#flushReplica}. */
    CompletableFuture<?> flushLocal(RegionId id, Peer peer, long index) {
        return loop.spawn(() -> {
            RegionPeer replica = regions.find(id);
            if (replica != null && index != 0) {
                replica.proposer().announceCommit();
            }
            if (!await(loop.until(APPLY_TIMEOUT, () -> hasApplied(id, peer, index)))) {
                throw new ChangeRejectedException(
                        "the replica of region " + id + " is missing or lagging");
            }
            await(loop.offload(() -> engine.replicas().flush(id, index)));
        });
    }

    private boolean hasApplied(RegionId id, Peer peer, long index) {
        RegionPeer replica = regions.find(id);
        return replica != null
                && replica.self().equals(peer)
                && Long.compareUnsigned(engine.appliedIndex(id), index) >= 0
                && replica.isRunning();
    }

    /** Completes when the local replica and enough others for a majority have flushed. */
    CompletableFuture<Void> flushMajority(Region region, long index) {
        return flush(region, index, region.getPeersCount() / 2);
    }

    /** Completes when every replica has flushed what the local one has applied. */
    CompletableFuture<Void> flushAll(Region region) {
        return flush(
                region,
                engine.appliedIndex(new RegionId(region.getId())),
                region.getPeersCount() - 1);
    }

    /**
     * Like {@link #flushAll}, but only checks that the replicas run if the local one has applied
     * nothing since its snapshot. An install also counts entries without effect, so the other
     * replicas of an idle region may never reach that index.
     */
    CompletableFuture<Void> flushAllUnlessIdle(Region region) {
        RegionId id = new RegionId(region.getId());
        return engine.appliedIndex(id) < engine.raftLogs().log(id).firstIndex()
                ? flush(region, 0, region.getPeersCount() - 1)
                : flushAll(region);
    }

    private CompletableFuture<Void> flush(Region region, long index, int requiredOthers) {
        RegionId id = new RegionId(region.getId());
        AtomicInteger missing = new AtomicInteger(requiredOthers);
        AtomicInteger toleratedFailures =
                new AtomicInteger(region.getPeersCount() - 1 - requiredOthers);
        CompletableFuture<Void> others =
                requiredOthers == 0
                        ? CompletableFuture.completedFuture(null)
                        : new CompletableFuture<>();
        for (Peer peer : region.getPeersList()) {
            if (peer.getStoreId() != storeId) {
                otherStores
                        .flush(id, peer, index)
                        .whenComplete((_, failure) -> {
                            if (failure == null && missing.decrementAndGet() == 0) {
                                others.complete(null);
                            } else if (failure != null
                                    && toleratedFailures.getAndDecrement() == 0) {
                                others.completeExceptionally(failure);
                            }
                        });
            }
        }
        Peer self = Objects.requireNonNull(RegionDescriptors.peerOn(region, storeId));
        return CompletableFuture.allOf(others, flushLocal(id, self, index));
    }
}
