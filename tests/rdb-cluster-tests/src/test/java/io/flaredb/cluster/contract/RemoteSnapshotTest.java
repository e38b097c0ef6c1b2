package io.flaredb.cluster.contract;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.VersionedEntry;
import io.flaredb.client.snapshot.Snapshot;
import io.flaredb.client.snapshot.SnapshotLostException;
import io.flaredb.cluster.LocalCluster;
import io.flaredb.net.HostAndPort;
import io.flaredb.pd.PdOptions;
import io.flaredb.pd.server.PlacementDriverServer;
import io.flaredb.proto.kv.CountRequest;
import io.flaredb.proto.kv.DeleteRangeRequest;
import io.flaredb.proto.kv.FlareKvGrpc;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.proto.kv.SnapshotOpenRequest;
import io.flaredb.proto.kv.SnapshotUpdateRequest;
import io.flaredb.server.InitialRegions;
import io.flaredb.server.StoreNode;
import io.flaredb.server.StoreOptions;
import io.flaredb.server.StoreServer;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.StorageOptions;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Runs the contract on three stores, and adds their failures. */
@Tag("full")
@SuppressWarnings("NullAway.Init")
class RemoteSnapshotTest extends SnapshotContract {

    private final List<Throwable> failures = new CopyOnWriteArrayList<>();
    private final StoreServer[] stores = new StoreServer[3];
    private Path directory;
    private PlacementDriverServer pd;

    @BeforeAll
    void start(@TempDir Path temporary) {
        directory = temporary;
        pd =
                PlacementDriverServer.start(
                        LocalCluster.newAddress(),
                        directory.resolve("pd"),
                        PdOptions.defaults(),
                        failures::add);
        IntStream.range(0, 3)
                .mapToObj(i ->
                        CompletableFuture.runAsync(
                                () -> startStore(i, LocalCluster.newAddress()),
                                Thread.ofPlatform()::start))
                .toList()
                .forEach(CompletableFuture::join);
        db =
                FlareDb.connect(
                        pd.address().toString(), FlareDbOptions.defaults().withTimeout(DEADLINE));
    }

    private void startStore(int i, HostAndPort address) {
        StoreOptions options =
                StoreOptions.defaults()
                        .withStorage(new StorageOptions(8 << 20, 1 << 20, 1 << 20))
                        .withHeartbeatInterval(Duration.ofMillis(100))
                        .withInitialRegions(new InitialRegions(3, SPLITS));
        stores[i] =
                StoreServer.start(
                        directory.resolve("store-" + i),
                        address,
                        List.of(pd.address()),
                        options,
                        failures::add);
    }

    @AfterAll
    void stop() {
        db.close();
        Stream.of(stores).forEach(StoreServer::close);
        pd.close();
        assertThat(failures).isEmpty();
    }

    private void moveLeaders(int store) {
        StoreNode node = stores[store].node();
        for (Bytes key : KEYS) {
            await().atMost(DEADLINE)
                    .pollDelay(Duration.ZERO)
                    .ignoreExceptions()
                    .untilAsserted(() ->
                            db.cluster()
                                    .transferLeader(
                                            node.regionOf(key).id().value(),
                                            node.identity().storeId()));
        }
    }

    private static void assertUsable(Snapshot snapshot) {
        assertThat(snapshot.scan(KeyRange.ALL))
                .extracting(VersionedEntry::value)
                .containsExactly(OLD, OLD, OLD);
        snapshot.renew();
    }

    @Test
    void survivesLeaderChangesAndRestartsUntilEveryReplicaHasRestarted() {
        putAll(OLD);
        try (Snapshot snapshot = db.snapshot()) {
            putAll(NEW);
            for (int i = 0; i < stores.length; i++) {
                assertUsable(snapshot);
                HostAndPort address = stores[i].address();
                stores[i].close();
                if (i < stores.length - 1) {
                    assertUsable(snapshot);
                }
                startStore(i, address);
                moveLeaders(i);
            }

            assertThatThrownBy(() -> snapshot.get(Z)).isInstanceOf(SnapshotLostException.class);
            assertThatThrownBy(snapshot::renew).isInstanceOf(SnapshotLostException.class);
        }
    }

    @Test
    void removedReplicaReleasesItsPinAndItsSuccessorRefersToTheOthers() {
        putAll(OLD);
        moveLeaders(0);
        try (Snapshot snapshot = db.snapshot()) {
            putAll(NEW);
            StoreNode node = stores[2].node();
            RegionPeer removed = node.regionOf(Z);
            await().atMost(DEADLINE).until(() -> removed.pins().find(snapshot.timestamp()) != null);
            db.cluster().forceRemovePeer(removed.id().value(), node.identity().storeId());
            await().atMost(DEADLINE).until(() -> removed.pins().timestamps().isEmpty());
            moveLeaders(2); // after the PD has repaired the region

            assertUsable(snapshot);
        }
    }

    @Test
    void anyNodeForwardsTheRequestsOfASnapshot() {
        putAll(OLD);
        ManagedChannel channel =
                Grpc.newChannelBuilder(
                                stores[1].address().toString(), InsecureChannelCredentials.create())
                        .build();
        try {
            var kv = FlareKvGrpc.newBlockingStub(channel).withDeadlineAfter(60, TimeUnit.SECONDS);
            long timestamp =
                    kv.snapshotOpen(
                                    SnapshotOpenRequest.newBuilder()
                                            .setHandleId(7)
                                            .setLifetimeMs(600_000)
                                            .build())
                            .getTimestamp();
            var context = RegionContext.newBuilder().setSnapshotTimestamp(timestamp);
            var count = CountRequest.newBuilder().setContext(context).build();
            var handle =
                    SnapshotUpdateRequest.newBuilder()
                            .setHandleId(7)
                            .setTimestamp(timestamp)
                            .build();
            deleteAllKeys();

            assertThat(kv.casCount(count).getCount()).isEqualTo(3);
            assertThatThrownBy(() ->
                            kv.casDeleteRange(
                                    DeleteRangeRequest.newBuilder().setContext(context).build()))
                    .hasMessageContaining("INVALID_ARGUMENT");
            assertThat(kv.snapshotRenew(handle).getLost()).isFalse();
            kv.snapshotRelease(handle);
            await().atMost(DEADLINE)
                    .untilAsserted(() ->
                            assertThatThrownBy(() -> kv.casCount(count))
                                    .hasMessageContaining("FAILED_PRECONDITION"));
        } finally {
            channel.shutdownNow();
        }
    }
}
