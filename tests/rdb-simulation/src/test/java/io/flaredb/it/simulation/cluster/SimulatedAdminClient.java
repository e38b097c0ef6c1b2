package io.flaredb.it.simulation.cluster;

import com.google.common.base.Throwables;
import io.flaredb.it.simulation.world.SimulatedProcess;
import io.flaredb.it.simulation.world.World;
import io.flaredb.kv.command.MergeSource;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.region.GetHashResponse;
import io.flaredb.proto.region.GetMembershipResponse;
import io.flaredb.server.StoreNode;
import io.flaredb.server.change.StoreAdminClient;
import io.flaredb.server.control.ChangeRejectedException;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.RegionId;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeoutException;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/** Sends a store's administrative calls over the simulated network. */
record SimulatedAdminClient(SimulatedCluster cluster, SimulatedProcess process, long ownStoreId)
        implements StoreAdminClient {
    private <T extends @Nullable Object> CompletableFuture<T> call(
            String name, long storeId, Function<StoreNode, CompletableFuture<T>> handler) {
        return cluster.call(name, process, storeId, 6 * World.SECOND, handler)
                .exceptionally(failure -> {
                    Throwable cause = Futures.unwrap(failure);
                    throw new ChangeRejectedException(
                            "store " + storeId + ": " + cause.getMessage(), cause);
                });
    }

    @Override
    public CompletableFuture<?> createReplica(Region region, Peer peer) {
        cluster.store(ownStoreId).beforeCreateReplica.run();
        return call(
                "createReplica",
                peer.getStoreId(),
                node -> node.membershipVerifier().create(region, peer, ownStoreId, 0));
    }

    @Override
    public CompletableFuture<?> destroyReplica(Region region, Peer peer) {
        return call(
                "destroyReplica",
                peer.getStoreId(),
                node -> node.membershipVerifier().remove(region, peer));
    }

    @Override
    public CompletableFuture<GetMembershipResponse> membership(long storeId, long regionId) {
        return call(
                "membership",
                storeId,
                node -> node.membershipVerifier().describe(storeId, regionId));
    }

    @Override
    public CompletableFuture<?> flush(RegionId region, Peer peer, long index) {
        return call(
                "flush",
                peer.getStoreId(),
                node -> node.rangeChanges().flushReplica(region, peer, index));
    }

    @Override
    public CompletableFuture<List<Long>> lostStores(long storeId) {
        return CompletableFuture.completedFuture(List.of());
    }

    @Override
    public CompletableFuture<Boolean> releaseMergeSource(long storeId, MergeSource attempt) {
        return call(
                "releaseMergeSource", storeId, node -> node.rangeChanges().releaseSource(attempt));
    }

    @Override
    public CompletableFuture<Long> startCheck(Region region, long leaderStoreId) {
        RegionContext context =
                RegionContext.newBuilder()
                        .setRegionId(region.getId())
                        .setRegionEpoch(region.getEpoch())
                        .build();
        // As in RegionService, the leader chooses the ID, so a duplicated request is another check.
        return call(
                "startCheck",
                leaderStoreId,
                node -> {
                    long checkId = process.random().nextLong();
                    return Futures.thenReturn(
                            node.router()
                                    .leader(context)
                                    .propose(new RaftCommand.ComputeHash(checkId)),
                            checkId);
                });
    }

    @Override
    public CompletableFuture<GetHashResponse> checksum(RegionId region, Peer peer, long checkId) {
        return call(
                "checksum",
                peer.getStoreId(),
                node -> {
                    RegionPeer replica = node.router().find(region.value());
                    if (replica == null || !replica.self().equals(peer)) {
                        throw new ChangeRejectedException("the store does not have the peer", null);
                    }
                    return replica.checksum(checkId)
                            .handle((result, failure) -> {
                                if (failure != null) {
                                    throw new ChangeRejectedException(
                                            "the peer has no checksum", null);
                                }
                                return result.toResponse();
                            });
                });
    }

    @Override
    public boolean hasResponded(Throwable failure) {
        return !(Throwables.getRootCause(failure) instanceof TimeoutException);
    }
}
