package io.flaredb.server;

import static io.flaredb.server.DirectCalls.resultOf;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.proto.kv.CompareAndSwapRequest;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.proto.kv.RegionError.KindCase;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.meta.RegionEpoch;
import io.flaredb.rpc.version.ClusterVersion;
import io.flaredb.server.control.ChangeRejectedException;
import io.flaredb.server.placement.PdException;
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
    /** A region that another store leads. {@link #LOCAL_PEER} is its new peer on this store. */
    private static final Region REMOTE_REGION =
            Region.newBuilder()
                    .setId(2)
                    .setEpoch(RegionEpoch.newBuilder().setConfVersion(3).setVersion(1))
                    .addPeers(Peer.newBuilder().setId(8).setStoreId(7))
                    .build();

    private static final Peer LOCAL_PEER =
            Peer.newBuilder().setId(9).setStoreId(FakePdClient.STORE_ID).build();

    private static final StoreOptions OPTIONS =
            TestStores.DEFAULTS.withHeartbeatInterval(Duration.ofMillis(100));

    @TempDir Path dataDir;
    private final FakePdClient pd = new FakePdClient();

    @Test
    void keepsBootstrapRegionAcrossRestart() throws Exception {
        try (StoreNode node = open()) {
            assertThat(node.regions()).isEmpty();
            start(node);
            RegionPeer region = node.regionOf(Bytes.utf8("k"));
            assertThat(region.self().getStoreId()).isEqualTo(FakePdClient.STORE_ID);
            assertThat(DirectCalls.put(node, region).get(30, TimeUnit.SECONDS).hasRegionError())
                    .isFalse();
        }
        try (StoreNode node = open()) {
            assertThat(node.identity().clusterId()).isEqualTo(pd.clusterId);
            start(node);
            assertThat(node.regions()).hasSize(1);
            assertThat(node.engine().get(Bytes.utf8("k"))).isEqualTo(Bytes.utf8("v"));
        }
        assertThat(pd.registrations).hasSize(2);
        assertThat(pd.registrations.get(1).getStoreUuid())
                .isEqualTo(pd.registrations.get(0).getStoreUuid());
        assertThat(pd.registrations.get(1).getClusterId()).isEqualTo(pd.clusterId);
    }

    @Test
    void waitsForMissingStoresBeforeBootstrap() {
        pd.missingStores = 2;
        try (StoreNode node = open()) {
            assertThat(node.join(pd, FakeClusterClient.of(node), "a:1")).isEqualTo(2);
            assertThat(node.join(pd, FakeClusterClient.of(node), "a:1")).isEqualTo(1);
            assertThat(node.identity().storeId()).isZero();
            start(node);
            assertThat(node.regions()).hasSize(1);
        }
        assertThat(pd.bootstraps).hasSize(3);
    }

    @Test
    void reportsNewMembershipWithoutWaitingForTheNextHeartbeat() {
        StoreOptions options = OPTIONS.withHeartbeatInterval(Duration.ofMinutes(1));
        try (StoreNode node = StoreNode.open(dataDir, options, _ -> {})) {
            start(node);
            RegionPeer region = node.regionOf(Bytes.utf8("k"));

            // The heartbeats that follow the election can report the first changes by chance.
            for (int i = 0; i < 5; i++) {
                Region.Builder next = region.descriptor().toBuilder();
                next.getEpochBuilder().setConfVersion(next.getEpoch().getConfVersion() + 1);
                Region changed = next.build();
                region.propose(new RaftCommand.UpdateRegion(Bytes.wrap(changed.toByteArray())))
                        .join();

                await().until(() ->
                        pd.regionHeartbeats.stream()
                                .anyMatch(sent -> sent.getRegion().equals(changed)));
            }
        }
    }

    @Test
    void requestsBootstrapOnlyOnce() {
        try (StoreNode node = open()) {
            start(node);
        }
        try (StoreNode node = open()) {
            start(node);
        }
        assertThat(pd.bootstraps).hasSize(1);
    }

    @Test
    void recoversFromLostBootstrapResponseAfterRestart() {
        pd.failsAfterBootstrap = true;
        try (StoreNode node = open()) {
            assertThatThrownBy(() -> node.join(pd, FakeClusterClient.of(node), "a:1"))
                    .hasMessage("the response was lost");
            assertThat(node.regions()).isEmpty();
        }
        pd.failsAfterBootstrap = false;
        try (StoreNode node = open()) {
            start(node);
            assertThat(node.regions()).hasSize(1);
        }
    }

    @Test
    void storeThatJoinsAfterBootstrapHasNoRegions() {
        pd.bootstrapRegions = List.of();
        try (StoreNode node = open()) {
            start(node);
            assertThat(node.regions()).isEmpty();
            assertThatThrownBy(() -> node.regionOf(Bytes.utf8("k")))
                    .isInstanceOf(RegionException.class);
        }
    }

    @Test
    void rejectsWrongClusterRegionOrEpoch() {
        try (StoreNode node = open()) {
            start(node);
            Region region = node.regionOf(Bytes.utf8("k")).descriptor();
            RegionContext valid =
                    RegionContext.newBuilder()
                            .setClusterId(pd.clusterId)
                            .setRegionId(region.getId())
                            .setRegionEpoch(region.getEpoch())
                            .build();
            assertThat(node.router().leader(valid).descriptor()).isEqualTo(region);
            assertRejected(
                    node, valid.toBuilder().setClusterId(1).build(), KindCase.CLUSTER_MISMATCH);
            assertRejected(
                    node, valid.toBuilder().setRegionId(2).build(), KindCase.REGION_NOT_FOUND);
            assertRejected(
                    node, valid.toBuilder().clearRegionEpoch().build(), KindCase.EPOCH_NOT_MATCH);
        }
    }

    @Test
    void returnsRegionNotFoundBeforeJoining() {
        try (StoreNode node = open()) {
            RegionContext context =
                    RegionContext.newBuilder().setClusterId(pd.clusterId).setRegionId(1).build();
            assertRejected(node, context, KindCase.REGION_NOT_FOUND);
        }
    }

    @Test
    void sendsStoreAndRegionHeartbeats() throws Exception {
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
                            pd.regionHeartbeats.stream()
                                    .anyMatch(heartbeat -> heartbeat.getAppliedIndex() > 0));
            var stats = pd.storeHeartbeats.getLast().getStats();
            assertThat(stats.getWritable()).isTrue();
            assertThat(stats.getRegionCount()).isEqualTo(1);
            assertThat(stats.getAvailableBytes()).isBetween(1L, stats.getCapacityBytes());
        }
    }

    /** Simulates a virtual machine that is restored from an old snapshot. */
    @Test
    void failsWhenAcknowledgedWritesWereRolledBack() {
        List<Throwable> fatal = new CopyOnWriteArrayList<>();
        try (StoreNode node = StoreNode.open(dataDir, OPTIONS, fatal::add)) {
            start(node);
            await().atMost(Duration.ofSeconds(30)).until(() -> !pd.storeHeartbeats.isEmpty());
            pd.logPosition = pd.storeHeartbeats.getLast().getStats().getLogPosition();
            int before = pd.storeHeartbeats.size();
            await().atMost(Duration.ofSeconds(30))
                    .until(() -> pd.storeHeartbeats.size() >= before + 2);
            assertThat(fatal).isEmpty();

            pd.logPosition = -1; // the largest unsigned value

            await().atMost(Duration.ofSeconds(30)).until(() -> !fatal.isEmpty());
            assertThat(fatal.getFirst())
                    .hasMessageContaining("has lost writes that it acknowledged since it started");
        }
    }

    @Test
    void keepsIdentityAndReplicasWhenPdAssignsOtherIds() {
        try (StoreNode node = open()) {
            start(node);
        }
        try (StoreNode node = open()) {
            assertThatThrownBy(
                            () -> node.join(new FakePdClient(), FakeClusterClient.of(node), "a:1"))
                    .isInstanceOf(PdException.class);
            assertThat(node.identity().clusterId()).isEqualTo(pd.clusterId);
            assertThat(node.storedRegions()).hasSize(1);
        }
    }

    @Test
    void waitsUntilTheClusterVersionIsOneAtWhichItServes() {
        pd.clusterVersion = ClusterVersion.OLDEST - 1;
        try (StoreNode node = StoreNode.open(dataDir, OPTIONS, _ -> {})) {
            assertThatThrownBy(() -> node.join(pd, FakeClusterClient.of(node), ""))
                    .isInstanceOfSatisfying(
                            PdException.class, e -> assertThat(e.isRetryable()).isTrue())
                    .hasMessageContaining("stop all nodes of the older release");

            pd.clusterVersion = ClusterVersion.OLDEST;
            assertThat(node.join(pd, FakeClusterClient.of(node), "")).isZero();
            assertThat(node.clusterVersion().get()).isEqualTo(ClusterVersion.OLDEST);
        }
    }

    @Test
    void failsWhenAnotherStoreTakesItsAddress() {
        List<Throwable> fatal = new CopyOnWriteArrayList<>();
        try (StoreNode node = StoreNode.open(dataDir, OPTIONS, fatal::add)) {
            start(node);
            pd.heartbeatFailure = PdException.rejected("another cluster", new Throwable());
            int before = pd.storeHeartbeats.size();
            await().atMost(Duration.ofSeconds(30))
                    .until(() -> pd.storeHeartbeats.size() >= before + 2);
            assertThat(fatal).isEmpty();

            PdException taken =
                    PdException.addressTaken("store 6 has its address", new Throwable());
            pd.heartbeatFailure = taken;
            await().atMost(Duration.ofSeconds(30)).until(() -> fatal.contains(taken));
        }
    }

    @Test
    void reportsOtherRegionsWhenOneHeartbeatIsRejected() {
        Region first = pd.bootstrapRegions.getFirst();
        ByteString split = ByteString.copyFromUtf8("m");
        pd.bootstrapRegions =
                List.of(
                        first.toBuilder().setEndKey(split).build(),
                        first.toBuilder().setId(2).setStartKey(split).build());
        for (long rejected = 1; rejected <= 2; rejected++) { // regions are reported in any order
            pd.rejectedRegion = rejected;
            pd.regionHeartbeats.clear();
            try (StoreNode node = open()) {
                start(node);
                await().atMost(Duration.ofSeconds(20)).until(() -> !pd.regionHeartbeats.isEmpty());
            }
        }
    }

    @Test
    void doesNotPersistInvalidReplica() {
        Region other = REMOTE_REGION.toBuilder().setEndKey(ByteString.copyFromUtf8("b")).build();
        pd.bootstrapRegions = List.of();
        try (StoreNode node = open()) {
            start(node);
            assertInvalidReplica(node, other, LOCAL_PEER.toBuilder().clearId().build());
            assertInvalidReplica(
                    node,
                    other.toBuilder().addPeers(Peer.getDefaultInstance()).build(),
                    LOCAL_PEER);
            assertInvalidReplica(
                    node,
                    other.toBuilder().addPeers(LOCAL_PEER.toBuilder().setId(10)).build(),
                    LOCAL_PEER);
            assertInvalidReplica(
                    node,
                    other.toBuilder().setStartKey(ByteString.copyFromUtf8("c")).build(),
                    LOCAL_PEER);
        }
        try (StoreNode node = open()) {
            node.join(pd, FakeClusterClient.of(node), "a:1");
            node.start();
            assertThat(node.regions()).isEmpty();
        }
    }

    @Test
    void rejectsReplicaWithoutEnoughDiskSpace() {
        pd.bootstrapRegions = List.of();
        try (StoreNode node = open()) {
            start(node);
            assertThatThrownBy(() ->
                            resultOf(
                                    TestStores.lifecycleOf(node)
                                            .create(REMOTE_REGION, LOCAL_PEER, 1L << 50, null)))
                    .isInstanceOf(ChangeRejectedException.class)
                    .hasMessageContaining("has insufficient space for");
            assertThat(node.regions()).isEmpty();
        }
    }

    @Test
    void reservesDiskSpaceForPendingSnapshots() {
        Region first = REMOTE_REGION.toBuilder().setEndKey(ByteString.copyFromUtf8("m")).build();
        Region second =
                first.toBuilder().setId(3).setStartKey(first.getEndKey()).clearEndKey().build();
        pd.bootstrapRegions = List.of();
        try (StoreNode node = open()) {
            start(node);
            long sizeBytes = node.engine().stats().freeDiskBytes() * 2 / 3;
            resultOf(TestStores.lifecycleOf(node).create(first, LOCAL_PEER, sizeBytes, null));
            assertThatThrownBy(() ->
                            resultOf(
                                    TestStores.lifecycleOf(node)
                                            .create(second, LOCAL_PEER, sizeBytes, null)))
                    .isInstanceOf(ChangeRejectedException.class)
                    .hasMessageContaining("has insufficient space for");

            resultOf(TestStores.lifecycleOf(node).remove(first, LOCAL_PEER));
            resultOf(TestStores.lifecycleOf(node).create(second, LOCAL_PEER, sizeBytes, null));
        }
    }

    private void assertInvalidReplica(StoreNode node, Region region, Peer self) {
        assertThatThrownBy(
                        () -> resultOf(TestStores.lifecycleOf(node).create(region, self, 0, null)))
                .isInstanceOf(IllegalArgumentException.class);
    }

    @Test
    void rejectsNewReplicaUntilStoredReplicasHaveStarted() {
        try (StoreNode node = open()) {
            start(node);
        }
        Region first = pd.bootstrapRegions.getFirst();
        Peer other = first.getPeers(0).toBuilder().setId(9).build();
        try (StoreNode node = open()) {
            node.join(pd, FakeClusterClient.of(node), "a:1");
            assertThatThrownBy(() ->
                            resultOf(
                                    TestStores.lifecycleOf(node)
                                            .create(
                                                    first.toBuilder().clearPeers().build(),
                                                    other,
                                                    0,
                                                    null)))
                    .isInstanceOf(ChangeRejectedException.class);
            node.start();
            assertThat(node.regionOf(Bytes.utf8("k")).self()).isEqualTo(first.getPeers(0));
        }
    }

    @Test
    void rejectsWritesButServesReadsWhileDraining() throws Exception {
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
    void rejectsDataDirectoryInUseAndReportsItsPath() {
        try (StoreNode ignored = open()) {
            assertThatThrownBy(this::open)
                    .isInstanceOf(DataDirectoryInUseException.class)
                    .hasMessageContaining(dataDir.toString());
        }
    }

    private void start(StoreNode node) {
        assertThat(node.join(pd, FakeClusterClient.of(node), "a:1")).isZero();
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

    private static void assertRejected(StoreNode node, RegionContext context, KindCase expected) {
        assertThatThrownBy(() -> node.router().leader(context))
                .isInstanceOfSatisfying(
                        RegionException.class,
                        e -> assertThat(e.error().getKindCase()).isEqualTo(expected));
    }
}
