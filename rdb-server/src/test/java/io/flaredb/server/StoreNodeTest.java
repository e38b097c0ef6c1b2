package io.flaredb.server;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.proto.kv.CompareAndSwapRequest;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.proto.kv.RegionError.KindCase;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.meta.RegionEpoch;
import io.flaredb.server.placement.PdException;
import io.flaredb.server.region.ChangeRejectedException;
import io.flaredb.server.region.RegionException;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.DataDirectoryInUseException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(60)
class StoreNodeTest {
    /** A region that another store leads, and the peer that it may get here. */
    private static final Region ELSEWHERE =
            Region.newBuilder()
                    .setId(2)
                    .setEpoch(RegionEpoch.newBuilder().setConfVersion(3).setVersion(1))
                    .addPeers(Peer.newBuilder().setId(8).setStoreId(7))
                    .build();

    private static final Peer HERE =
            Peer.newBuilder().setId(9).setStoreId(FakePdClient.STORE_ID).build();

    private static final StoreOptions OPTIONS =
            StoreOptions.defaults().withHeartbeatInterval(Duration.ofMillis(100));

    @TempDir Path dataDir;
    private final FakePdClient placement = new FakePdClient();

    @Test
    void theFirstStoreTakesTheFirstRegionAndKeepsItOverARestart() throws Exception {
        try (StoreNode node = open()) {
            assertThat(node.regions()).isEmpty();
            start(node);
            RegionPeer region = node.regionOf(Bytes.utf8("k"));
            assertThat(region.self().getStoreId()).isEqualTo(FakePdClient.STORE_ID);
            assertThat(DirectCalls.put(node, region).get(30, TimeUnit.SECONDS).hasRegionError())
                    .isFalse();
        }
        try (StoreNode node = open()) {
            assertThat(node.identity().clusterId()).isEqualTo(placement.clusterId);
            start(node);
            assertThat(node.regions()).hasSize(1);
            assertThat(node.engine().get(Bytes.utf8("k"))).isEqualTo(Bytes.utf8("v"));
        }
        assertThat(placement.registrations).hasSize(2);
        assertThat(placement.registrations.get(1).getStoreUuid())
                .isEqualTo(placement.registrations.get(0).getStoreUuid());
        assertThat(placement.registrations.get(1).getClusterId()).isEqualTo(placement.clusterId);
    }

    @Test
    void waitsForOtherStoresAsLongAsTheyAreMissing() {
        placement.missingStores = 2;
        try (StoreNode node = open()) {
            assertThat(node.join(placement, "a:1")).isEqualTo(2);
            assertThat(node.join(placement, "a:1")).isEqualTo(1);
            assertThat(node.identity().storeId()).isZero();
            start(node);
            assertThat(node.regions()).hasSize(1);
        }
        assertThat(placement.bootstraps).hasSize(3);
    }

    @Test
    void aStoreThatHasItsFirstRegionsNeverAsksForThemAgain() {
        try (StoreNode node = open()) {
            start(node);
        }
        try (StoreNode node = open()) {
            start(node);
        }
        assertThat(placement.bootstraps).hasSize(1);
    }

    @Test
    void anAnswerLostDuringBootstrapIsMendedByTheNextStart() {
        placement.failsAfterBootstrap = true;
        try (StoreNode node = open()) {
            assertThatThrownBy(() -> node.join(placement, "a:1")).hasMessage("the answer got lost");
            assertThat(node.regions()).isEmpty();
        }
        placement.failsAfterBootstrap = false;
        try (StoreNode node = open()) {
            start(node);
            assertThat(node.regions()).hasSize(1);
        }
    }

    @Test
    void aStoreThatComesSecondHoldsNoRegion() {
        placement.bootstrapRegions = List.of();
        try (StoreNode node = open()) {
            start(node);
            assertThat(node.regions()).isEmpty();
            assertThatThrownBy(() -> node.regionOf(Bytes.utf8("k")))
                    .isInstanceOf(RegionException.class);
        }
    }

    @Test
    void refusesRequestsMeantForAnotherClusterRegionOrEpoch() {
        try (StoreNode node = open()) {
            start(node);
            Region region = node.regionOf(Bytes.utf8("k")).descriptor();
            RegionContext right =
                    RegionContext.newBuilder()
                            .setClusterId(placement.clusterId)
                            .setRegionId(region.getId())
                            .setRegionEpoch(region.getEpoch())
                            .build();
            assertThat(node.router().leader(right).descriptor()).isEqualTo(region);
            assertRefused(
                    node, right.toBuilder().setClusterId(1).build(), KindCase.CLUSTER_MISMATCH);
            assertRefused(
                    node, right.toBuilder().setRegionId(2).build(), KindCase.REGION_NOT_FOUND);
            assertRefused(
                    node, right.toBuilder().clearRegionEpoch().build(), KindCase.EPOCH_NOT_MATCH);
        }
    }

    @Test
    void beforeItHasJoinedItHoldsNoRegionOfAnyCluster() {
        try (StoreNode node = open()) {
            RegionContext context =
                    RegionContext.newBuilder()
                            .setClusterId(placement.clusterId)
                            .setRegionId(1)
                            .build();
            assertRefused(node, context, KindCase.REGION_NOT_FOUND);
        }
    }

    @Test
    void tellsThePlacementDriverHowItAndItsRegionsAre() throws Exception {
        try (StoreNode node = open()) {
            start(node);
            RegionPeer region = node.regionOf(Bytes.utf8("k"));
            CompareAndSwapRequest create =
                    CompareAndSwapRequest.newBuilder()
                            .setContext(DirectCalls.contextOf(region))
                            .setKey(ByteString.copyFromUtf8("k"))
                            .build();
            var written =
                    DirectCalls.execute(
                                    node, KvMethod.COMPARE_AND_SWAP, create, DirectCalls.EMBEDDED)
                            .get(30, TimeUnit.SECONDS);
            assertThat(written.getSwapped().getVersion()).isEqualTo(1);
            await().atMost(Duration.ofSeconds(30))
                    .until(() ->
                            placement.regionHeartbeats.stream()
                                    .anyMatch(beat -> beat.getAppliedIndex() > 0));
            var stats = placement.storeHeartbeats.getLast().getStats();
            assertThat(stats.getWritable()).isTrue();
            assertThat(stats.getRegionCount()).isEqualTo(1);
            assertThat(stats.getAvailableBytes()).isBetween(1L, stats.getCapacityBytes());
        }
    }

    /** As a virtual machine does that goes on from a snapshot of an hour ago. */
    @Test
    void aStoreThatHasTakenBackWhatItConfirmedEnds() {
        List<Throwable> fatal = new CopyOnWriteArrayList<>();
        try (StoreNode node = StoreNode.open(dataDir, OPTIONS, fatal::add)) {
            start(node);
            await().atMost(Duration.ofSeconds(30))
                    .until(() -> !placement.storeHeartbeats.isEmpty());
            placement.logPosition = placement.storeHeartbeats.getLast().getStats().getLogPosition();
            int before = placement.storeHeartbeats.size();
            await().atMost(Duration.ofSeconds(30))
                    .until(() -> placement.storeHeartbeats.size() >= before + 2);
            assertThat(fatal).isEmpty();

            placement.logPosition = -1; // unsigned

            await().atMost(Duration.ofSeconds(30)).until(() -> !fatal.isEmpty());
            assertThat(fatal.getFirst())
                    .hasMessageContaining("lacks what it has confirmed since it was started");
        }
    }

    @Test
    void aStoreWhoseAddressAnotherHasTakenEnds() {
        List<Throwable> fatal = new CopyOnWriteArrayList<>();
        try (StoreNode node = StoreNode.open(dataDir, OPTIONS, fatal::add)) {
            start(node);
            placement.heartbeatFailure = PdException.rejected("another cluster", new Throwable());
            int before = placement.storeHeartbeats.size();
            await().atMost(Duration.ofSeconds(30))
                    .until(() -> placement.storeHeartbeats.size() >= before + 2);
            assertThat(fatal).isEmpty();

            PdException taken =
                    PdException.addressTaken("store 6 has its address", new Throwable());
            placement.heartbeatFailure = taken;
            await().atMost(Duration.ofSeconds(30)).until(() -> fatal.contains(taken));
        }
    }

    @Test
    void aRegionThatThePlacementDriverRefusesDoesNotHideTheOthers() {
        Region first = placement.bootstrapRegions.getFirst();
        ByteString split = ByteString.copyFromUtf8("m");
        placement.bootstrapRegions =
                List.of(
                        first.toBuilder().setEndKey(split).build(),
                        first.toBuilder().setId(2).setStartKey(split).build());
        for (long refused = 1; refused <= 2; refused++) { // whichever comes first
            placement.rejectedRegion = refused;
            placement.regionHeartbeats.clear();
            try (StoreNode node = open()) {
                start(node);
                await().atMost(Duration.ofSeconds(20))
                        .until(() -> !placement.regionHeartbeats.isEmpty());
            }
        }
    }

    @Test
    void aReplicaThatCouldNotStartIsNotStored() {
        Region other = ELSEWHERE.toBuilder().setEndKey(ByteString.copyFromUtf8("b")).build();
        placement.bootstrapRegions = List.of();
        try (StoreNode node = open()) {
            start(node);
            assertCannotBeMade(node, other, HERE.toBuilder().clearId().build());
            assertCannotBeMade(
                    node, other.toBuilder().addPeers(Peer.getDefaultInstance()).build(), HERE);
            assertCannotBeMade(
                    node, other.toBuilder().addPeers(HERE.toBuilder().setId(10)).build(), HERE);
            assertCannotBeMade(
                    node,
                    other.toBuilder().setStartKey(ByteString.copyFromUtf8("c")).build(),
                    HERE);
        }
        try (StoreNode node = open()) {
            node.join(placement, "a:1");
            node.start();
            assertThat(node.regions()).isEmpty();
        }
    }

    @Test
    void aReplicaIsNotMadeWhereThereIsNoRoomForIt() {
        placement.bootstrapRegions = List.of();
        try (StoreNode node = open()) {
            start(node);
            assertThatThrownBy(() ->
                            node.router()
                                    .createReplica(placement.clusterId, ELSEWHERE, HERE, 1L << 50))
                    .isInstanceOf(ChangeRejectedException.class)
                    .hasMessageContaining("has no room for");
            assertThat(node.regions()).isEmpty();
        }
    }

    @Test
    void aReplicaIsNotMadeWhereOthersThatAreStillCopiedNeedTheRoom() {
        Region first = ELSEWHERE.toBuilder().setEndKey(ByteString.copyFromUtf8("m")).build();
        Region second =
                first.toBuilder().setId(3).setStartKey(first.getEndKey()).clearEndKey().build();
        placement.bootstrapRegions = List.of();
        try (StoreNode node = open()) {
            start(node);
            long most = node.engine().stats().freeDiskBytes() * 2 / 3;
            node.router().createReplica(placement.clusterId, first, HERE, most);
            assertThatThrownBy(() ->
                            node.router().createReplica(placement.clusterId, second, HERE, most))
                    .isInstanceOf(ChangeRejectedException.class)
                    .hasMessageContaining("has no room for");

            node.router().destroyReplica(placement.clusterId, first, HERE);
            node.router().createReplica(placement.clusterId, second, HERE, most);
        }
    }

    private void assertCannotBeMade(StoreNode node, Region region, Peer self) {
        assertThatThrownBy(() -> node.router().createReplica(placement.clusterId, region, self, 0))
                .isInstanceOf(IllegalArgumentException.class);
    }

    @Test
    void aReplicaIsMadeOnlyWhenThoseOfBeforeHaveStarted() {
        try (StoreNode node = open()) {
            start(node);
        }
        Region first = placement.bootstrapRegions.getFirst();
        Peer other = first.getPeers(0).toBuilder().setId(9).build();
        try (StoreNode node = open()) {
            node.join(placement, "a:1");
            assertThatThrownBy(() ->
                            node.router()
                                    .createReplica(
                                            placement.clusterId,
                                            first.toBuilder().clearPeers().build(),
                                            other,
                                            0))
                    .isInstanceOf(ChangeRejectedException.class);
            node.start();
            assertThat(node.regionOf(Bytes.utf8("k")).self()).isEqualTo(first.getPeers(0));
        }
    }

    @Test
    void aStoreThatStopsRefusesWritesAndReadsOn() throws Exception {
        try (StoreNode node = open()) {
            start(node);
            RegionPeer region = node.regionOf(Bytes.utf8("k"));
            var accepted = DirectCalls.put(node, region);

            node.drain();

            assertThat(accepted.get(30, TimeUnit.SECONDS).hasRegionError()).isFalse();
            assertThat(DirectCalls.put(node, region))
                    .isCompletedWithValueMatching(
                            response -> response.getRegionError().hasServerIsBusy());
            assertThat(
                            DirectCalls.get(node, region, DirectCalls.EMBEDDED)
                                    .get(30, TimeUnit.SECONDS)
                                    .hasValue())
                    .isTrue();
        }
    }

    @Test
    void aFolderInUseIsRefusedByName() {
        try (StoreNode _ = open()) {
            assertThatThrownBy(this::open)
                    .isInstanceOf(DataDirectoryInUseException.class)
                    .hasMessageContaining(dataDir.toString());
        }
    }

    private void start(StoreNode node) {
        assertThat(node.join(placement, "a:1")).isZero();
        node.start();
        assertThat(node.awaitLeaders(Duration.ofSeconds(30))).isTrue();
    }

    private StoreNode open() {
        return StoreNode.open(
                dataDir,
                OPTIONS,
                failure -> {
                    throw new AssertionError(failure);
                });
    }

    private static void assertRefused(StoreNode node, RegionContext context, KindCase expected) {
        assertThatThrownBy(() -> node.router().leader(context))
                .isInstanceOfSatisfying(
                        RegionException.class,
                        e -> assertThat(e.error().getKindCase()).isEqualTo(expected));
    }
}
