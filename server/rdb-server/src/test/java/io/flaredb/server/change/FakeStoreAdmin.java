package io.flaredb.server.change;

import io.flaredb.kv.command.MergeSource;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.region.GetHashResponse;
import io.flaredb.proto.region.GetMembershipResponse;
import io.flaredb.server.StoreNode;
import io.flaredb.storage.RegionId;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.BiConsumer;

/** Records the calls to other stores, and lets them succeed. */
final class FakeStoreAdmin implements StoreAdminClient {
    final List<Peer> created = new CopyOnWriteArrayList<>();
    final List<Peer> destroyed = new CopyOnWriteArrayList<>();
    volatile BiConsumer<Region, Peer> onCreate = (_, _) -> {};
    volatile GetMembershipResponse view = GetMembershipResponse.getDefaultInstance();

    /** Returns a coordinator that calls this client, and allocates only one peer ID. */
    ConfChangeCoordinator coordinatorOn(StoreNode node, long peerId) {
        return new ConfChangeCoordinator(contextOn(node), () -> peerId, node.namespaceGuard());
    }

    ChangeContext contextOn(StoreNode node) {
        return new ChangeContext(node.controlLoop(), this, Duration.ofSeconds(1));
    }

    @Override
    public CompletableFuture<?> createReplica(Region region, Peer peer) {
        created.add(peer);
        return CompletableFuture.runAsync(
                () -> onCreate.accept(region, peer), Thread::startVirtualThread);
    }

    @Override
    public CompletableFuture<?> destroyReplica(Region region, Peer peer) {
        return CompletableFuture.completedFuture(destroyed.add(peer));
    }

    @Override
    public CompletableFuture<GetMembershipResponse> membership(long storeId, long regionId) {
        return CompletableFuture.completedFuture(view);
    }

    @Override
    public CompletableFuture<?> flush(RegionId region, Peer peer, long index) {
        return CompletableFuture.completedFuture(null);
    }

    @Override
    public CompletableFuture<List<Long>> lostStores(long storeId) {
        return CompletableFuture.completedFuture(List.of());
    }

    @Override
    public CompletableFuture<Boolean> releaseMergeSource(long storeId, MergeSource attempt) {
        return CompletableFuture.completedFuture(false);
    }

    @Override
    public CompletableFuture<Long> startCheck(Region region, long leaderStoreId) {
        return CompletableFuture.completedFuture(0L);
    }

    @Override
    public CompletableFuture<GetHashResponse> checksum(RegionId region, Peer peer, long checkId) {
        return CompletableFuture.completedFuture(GetHashResponse.getDefaultInstance());
    }

    @Override
    public boolean hasResponded(Throwable failure) {
        return true;
    }
}
