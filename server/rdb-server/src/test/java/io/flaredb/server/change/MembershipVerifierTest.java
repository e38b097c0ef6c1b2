package io.flaredb.server.change;

import static io.flaredb.server.DirectCalls.resultOf;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.meta.RegionEpoch;
import io.flaredb.proto.pd.ReplacePeer;
import io.flaredb.proto.region.CreateReplicaRequest;
import io.flaredb.proto.region.DestroyReplicaRequest;
import io.flaredb.proto.region.FlareRegionGrpc;
import io.flaredb.proto.region.FlareRegionGrpc.FlareRegionBlockingStub;
import io.flaredb.rpc.RpcChannel;
import io.flaredb.server.TestStores;
import io.flaredb.server.region.RegionPeer;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import io.grpc.StatusRuntimeException;
import java.nio.file.Path;
import java.util.function.Function;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Tests that only a region's Raft group can make a store create or delete a replica. */
@Timeout(180)
class MembershipVerifierTest {
    @TempDir Path dir;

    private static Peer peer(long id, long storeId) {
        return Peer.newBuilder().setId(id).setStoreId(storeId).build();
    }

    private static Region region(long confVersion, Peer only) {
        return Region.newBuilder()
                .setId(1)
                .setEpoch(RegionEpoch.newBuilder().setConfVersion(confVersion).setVersion(1))
                .addPeers(only)
                .build();
    }

    private static void assertRejected(
            TestStores stores,
            long store,
            Function<FlareRegionBlockingStub, ?> call,
            String message) {
        ManagedChannel channel =
                RpcChannel.to(stores.address(store), InsecureChannelCredentials.create()).build();
        try {
            assertThatThrownBy(() -> call.apply(FlareRegionGrpc.newBlockingStub(channel)))
                    .isInstanceOf(StatusRuntimeException.class)
                    .hasMessageContaining(message);
        } finally {
            channel.shutdownNow();
        }
    }

    private static void assertKept(
            TestStores stores, long store, DestroyReplicaRequest.Builder request, String message) {
        assertRejected(stores, store, stub -> stub.destroyReplica(request.build()), message);
        assertThat(stores.node(store).regions()).hasSize(1);
    }

    private static void assertNotCreated(
            TestStores stores, CreateReplicaRequest.Builder request, String message) {
        assertRejected(stores, 2, stub -> stub.createReplica(request.build()), message);
        assertThat(stores.node(2).regions()).isEmpty();
    }

    @Test
    void rejectsForgedRequestsAndAcceptsTheGroupsOwn() {
        try (TestStores stores = new TestStores(dir, 1)) {
            stores.start(1);
            stores.start(2);
            RegionPeer leader = stores.leader();
            var destroy =
                    DestroyReplicaRequest.newBuilder()
                            .setClusterId(stores.clusterId())
                            .setRegion(region(9, peer(5, 2)))
                            .setPeer(peer(1, 1));
            assertKept(stores, 1, destroy.clone().clearClusterId(), "cluster_id is 0");
            assertKept(stores, 1, destroy.clone().setClusterId(7), "cluster_mismatch");
            assertKept(stores, 1, destroy.clone().setPeer(peer(1, 2)), "this is store 1");
            assertKept(
                    stores,
                    1,
                    destroy.clone().setRegion(region(-1, peer(5, 2))),
                    "conf_version is 18446744073709551615");
            assertKept(stores, 1, destroy, "no other replica confirms its removal");

            var create =
                    CreateReplicaRequest.newBuilder()
                            .setClusterId(stores.clusterId())
                            .setRegion(leader.descriptor())
                            .setPeer(peer(5, 2))
                            .setLeaderStoreId(1);
            assertNotCreated(stores, create, "store 1 has not confirmed");
            assertNotCreated(
                    stores,
                    create.clone().setRegion(region(1, peer(5, 2))),
                    "store 1 has not confirmed");
            assertNotCreated(
                    stores,
                    create.clone().setRegion(region(Long.MAX_VALUE, peer(1, 1))),
                    "conf_version is");
            assertNotCreated(stores, create.clone().setPeer(peer(-1, 2)), "peer id is");
            create.setRegion(region(9, peer(5, 2))).setPeer(peer(6, 1)).setLeaderStoreId(2);
            assertRejected(
                    stores,
                    1,
                    stub -> stub.createReplica(create.build()),
                    "store 2 has not confirmed");

            ConfChangeCoordinator changes = stores.node(1).confChanges();
            Peer added =
                    resultOf(changes.addPeer(leader, 2)).getPeersList().stream()
                            .filter(peer -> peer.getStoreId() == 2)
                            .findFirst()
                            .orElseThrow();
            assertKept(stores, 1, destroy.setRegion(region(9, added)), "no other replica confirms");
            assertKept(
                    stores,
                    2,
                    destroy.setRegion(region(9, peer(1, 1))).setPeer(added),
                    "no other replica confirms");
            assertThatThrownBy(() ->
                            resultOf(
                                    changes.replace(
                                            leader,
                                            ReplacePeer.newBuilder().setRemove(added).build())))
                    .hasMessageContaining("because it is responding");

            resultOf(changes.removePeer(leader, 2, true));
            await().atMost(TestStores.DEADLINE).until(() -> stores.node(2).regions().isEmpty());
        }
    }

    @Test
    void rejectsDelayedCreationOfADestroyedPeer() {
        try (TestStores stores = new TestStores(dir, 1)) {
            stores.start(1);
            stores.start(2);
            RegionPeer leader = stores.leader();
            ConfChangeCoordinator changes = stores.node(1).confChanges();
            var delayed =
                    CreateReplicaRequest.newBuilder()
                            .setClusterId(stores.clusterId())
                            .setRegion(leader.descriptor())
                            .setLeaderStoreId(1);
            delayed.setPeer(
                    resultOf(changes.addPeer(leader, 2)).getPeersList().stream()
                            .filter(peer -> peer.getStoreId() == 2)
                            .findFirst()
                            .orElseThrow());
            resultOf(changes.removePeer(leader, 2, true));
            await().atMost(TestStores.DEADLINE).until(() -> stores.node(2).regions().isEmpty());

            assertNotCreated(stores, delayed, "store 1 has not confirmed");

            // Nor does the request displace the store's next peer.
            resultOf(changes.addPeer(leader, 2));
            Peer current = stores.node(2).regions().iterator().next().self();
            assertRejected(
                    stores,
                    2,
                    stub -> stub.createReplica(delayed.build()),
                    "store 1 has not confirmed");
            assertThat(stores.node(2).regions())
                    .extracting(RegionPeer::self)
                    .containsExactly(current);

            // A delayed instruction of the placement driver is ignored as well.
            ReplacePeer.Builder removal =
                    ReplacePeer.newBuilder().setRemove(current).setReplicas(1);
            resultOf(
                    changes.replace(
                            leader, removal.setEpoch(delayed.getRegion().getEpoch()).build()));
            assertThat(leader.descriptor().getPeersList()).contains(current);
            resultOf(
                    changes.replace(
                            leader, removal.setEpoch(leader.descriptor().getEpoch()).build()));
            assertThat(leader.descriptor().getPeersList()).doesNotContain(current);
        }
    }

    @Test
    void keepsLeaderlessReplicaThatOnlyThePdConsidersRemoved() {
        try (TestStores stores = new TestStores(dir, 1, 2, 3)) {
            stores.start(1);
            stores.misinformPd(region(9, peer(2, 2)));
            assertThat(stores.node(1).regions()).hasSize(1);
        }
    }
}
