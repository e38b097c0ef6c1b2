package io.flaredb.pd.driver;

import static io.flaredb.pd.driver.Requests.bootstrap;
import static io.flaredb.pd.driver.Requests.heartbeat;
import static io.flaredb.pd.driver.Requests.region;
import static io.flaredb.pd.driver.Requests.register;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.bytes.Bytes;
import io.flaredb.pd.PlacementDriverException;
import io.flaredb.pd.replication.PdNode;
import io.flaredb.pd.testing.SingleMember;
import io.flaredb.proto.pd.StoreState;
import io.flaredb.proto.pd.StoreStats;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.time.TimeSource;
import io.flaredb.storage.DataDirectoryInUseException;
import io.flaredb.storage.DataDirectoryUnusableException;
import io.flaredb.storage.StorageOptions;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.meta.ProcessRole;
import io.flaredb.storage.meta.StoreIdentity;
import java.nio.file.Path;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class PlacementDriverTest {
    private static final long NOW = 1_800_000_000_000L;
    private static final UUID A = new UUID(1, 1);
    private static final UUID B = new UUID(2, 2);
    private static final UUID C = new UUID(3, 3);

    @TempDir Path directory;

    private final AtomicLong millis = new AtomicLong(NOW);
    private final AtomicLong nanos = new AtomicLong(Long.MAX_VALUE - 1); // about to wrap
    private PdNode node;
    private PlacementDriver driver;

    @BeforeEach
    void open() {
        node =
                SingleMember.open(
                        directory.resolve("pd"),
                        ServerEnvironment.DEFAULT.withClock(
                                new TimeSource(millis::get, nanos::get)));
        driver = node.leader();
    }

    @AfterEach
    void close() {
        node.close();
    }

    private void reopen() {
        node.close();
        open();
    }

    @Test
    void generatesClusterIdOnce() {
        long id = driver.clusterId();
        assertThat(id).isPositive();
        reopen();
        assertThat(driver.clusterId()).isEqualTo(id);
        try (PdNode other =
                SingleMember.open(directory.resolve("other"), ServerEnvironment.DEFAULT)) {
            assertThat(other.clusterId()).isNotEqualTo(id);
        }
    }

    @Test
    void timestampsIncreaseAcrossRestartWithClockSetBack() {
        long before = driver.timestamps().allocate(100);
        millis.set(NOW - 3_600_000);
        reopen();
        assertThat(driver.timestamps().allocate(1)).isGreaterThanOrEqualTo(before + 100);
    }

    @Test
    void assignsSameStoreIdToSameDataDirectory() {
        long a = driver.registry().register(register(A, "127.0.0.1:1")).getStoreId();
        long b = driver.registry().register(register(B, "127.0.0.1:2")).getStoreId();
        assertThat(a).isEqualTo(1);
        assertThat(b).isEqualTo(2);
        assertThat(driver.registry().register(register(A, "127.0.0.1:1")).getStoreId())
                .isEqualTo(a);
        reopen();
        assertThat(driver.registry().register(register(B, "127.0.0.1:2")).getStoreId())
                .isEqualTo(b);
        assertThat(driver.registry().register(register(C, "127.0.0.1:3")).getStoreId())
                .isEqualTo(3);
        assertThat(driver.registry().stores())
                .extracting(status -> status.getStore().getId())
                .containsExactly(1L, 2L, 3L);
    }

    @Test
    void acceptsRegistrationWithPreviouslyAssignedIds() {
        var first = driver.registry().register(register(A, "127.0.0.1:1"));
        var again =
                register(A, "127.0.0.1:1").toBuilder()
                        .setClusterId(first.getClusterId())
                        .setStoreId(first.getStoreId())
                        .build();
        assertThat(driver.registry().register(again)).isEqualTo(first);
    }

    @Test
    void allowsStoreToChangeAddress() {
        driver.registry().register(register(A, "127.0.0.1:1"));
        driver.registry().register(register(A, "127.0.0.1:9"));
        reopen();
        assertThat(driver.registry().store(1).getStore().getAddress()).isEqualTo("127.0.0.1:9");
        assertThat(driver.registry().register(register(B, "127.0.0.1:1")).getStoreId())
                .isEqualTo(2);
    }

    @Test
    void rejectsHeartbeatFromPreviousAddress() {
        driver.registry().register(register(A, "127.0.0.1:1"));
        driver.registry().register(register(A, "127.0.0.1:9"));
        var first = heartbeat(driver.clusterId(), 1).toBuilder().setAddress("127.0.0.1:1").build();
        driver.storeHeartbeats().process(first.toBuilder().setAddress("127.0.0.1:9").build());

        assertThatThrownBy(() -> driver.storeHeartbeats().process(first))
                .isInstanceOf(PlacementDriverException.AddressTaken.class)
                .hasMessageContaining(
                        "store 1 is now registered at 127.0.0.1:9, not at 127.0.0.1:1");
    }

    /**
     * This happens when a host name is moved to a second machine that has a copy of the data
     * directory.
     */
    @Test
    void rejectsHeartbeatFromPreviousIncarnation() {
        driver.registry()
                .register(register(A, "127.0.0.1:1").toBuilder().setIncarnation(1).build());
        driver.registry()
                .register(register(A, "127.0.0.1:1").toBuilder().setIncarnation(2).build());
        var first = heartbeat(driver.clusterId(), 1).toBuilder().setIncarnation(1);
        var second = first.clone().setIncarnation(2);
        driver.storeHeartbeats().process(second.build());

        assertThatThrownBy(() -> driver.storeHeartbeats().process(first.build()))
                .isInstanceOf(PlacementDriverException.AddressTaken.class)
                .hasMessage(
                        "store 1 is also running in another process: one process is"
                                + " using a copy of the other's data directory; stop one of"
                                + " them");
        reopen();
        assertThatThrownBy(() -> driver.storeHeartbeats().process(first.build()))
                .isInstanceOf(PlacementDriverException.AddressTaken.class);
        driver.storeHeartbeats().process(second.build());
    }

    @Test
    void rejectsRolledBackStoreUnlessDataLossIsAllowed() {
        driver.registry().register(register(A, "127.0.0.1:1"));
        StoreStats stats = StoreStats.newBuilder().setLogPosition(1L << 40).build();
        driver.storeHeartbeats()
                .process(heartbeat(driver.clusterId(), 1).toBuilder().setStats(stats).build());
        reopen();
        var older = register(A, "127.0.0.1:1").toBuilder().setLogPosition((1L << 40) - 1);

        assertThatThrownBy(() -> driver.registry().register(older.build()))
                .isInstanceOf(PlacementDriverException.WrongCluster.class)
                .hasMessageContaining("data directory of store 1 has lost acknowledged writes");
        driver.registry().register(older.setLogPosition(1L << 40).build());
        assertThat(positionAfterHeartbeat(7))
                .as("position after a delayed heartbeat")
                .isEqualTo(1L << 40);
        driver.registry().register(older.setLogPosition(5).setAllowDataLoss(true).build());
        assertThat(positionAfterHeartbeat(7)).isEqualTo(7);
    }

    private long positionAfterHeartbeat(long logPosition) {
        StoreStats stats = StoreStats.newBuilder().setLogPosition(logPosition).build();
        return driver.storeHeartbeats()
                .process(heartbeat(driver.clusterId(), 1).toBuilder().setStats(stats).build())
                .getLogPosition();
    }

    @Test
    void embeddedStoresKeepTheirAddressAndDoNotConflict() {
        driver.registry().register(register(A, "127.0.0.1:1"));
        driver.registry().register(register(A, ""));
        assertThat(driver.registry().store(1).getStore().getAddress()).isEqualTo("127.0.0.1:1");
        driver.registry().register(register(B, ""));
        assertThat(driver.registry().register(register(C, "")).getStoreId()).isEqualTo(3);
    }

    @Test
    void rejectsStoreFromAnotherCluster() {
        var request = register(A, "127.0.0.1:1").toBuilder().setClusterId(7).setStoreId(1).build();
        assertThatThrownBy(() -> driver.registry().register(request))
                .isInstanceOf(PlacementDriverException.WrongCluster.class)
                .hasMessage(
                        "data directory belongs to cluster 7, but this placement"
                                + " driver serves cluster %d",
                        driver.clusterId());
        assertThat(driver.registry().stores()).isEmpty();
    }

    @Test
    void rejectsUnknownStoreThatClaimsThisCluster() {
        var request =
                register(A, "127.0.0.1:1").toBuilder()
                        .setClusterId(driver.clusterId())
                        .setStoreId(4)
                        .build();
        assertThatThrownBy(() -> driver.registry().register(request))
                .isInstanceOf(PlacementDriverException.WrongCluster.class)
                .hasMessage(
                        "data directory belongs to store 4 of cluster %d, but that"
                                + " store is not registered: it was removed, or the data"
                                + " directory of the store or of the placement driver was"
                                + " replaced; to add this machine again, start it with an empty data directory",
                        driver.clusterId());
    }

    @Test
    void rejectsMismatchedStoreId() {
        driver.registry().register(register(A, "127.0.0.1:1"));
        var request =
                register(A, "127.0.0.1:1").toBuilder()
                        .setClusterId(driver.clusterId())
                        .setStoreId(4)
                        .build();
        assertThatThrownBy(() -> driver.registry().register(request))
                .isInstanceOf(PlacementDriverException.WrongCluster.class)
                .hasMessage("data directory belongs to store 4, but it is registered as store 1");
    }

    @ParameterizedTest
    @ValueSource(strings = {"nonsense", "127.0.0.1", "127.0.0.1:0", "http://a:1", "a:65536"})
    void rejectsInvalidAddress(String address) {
        assertThatThrownBy(() -> driver.registry().register(register(A, address)))
                .isInstanceOf(PlacementDriverException.InvalidRequest.class)
                .hasMessageStartingWith("address \"" + address + "\"");
    }

    @Test
    void rejectsMalformedUuid() {
        var request =
                register(A, "a:1").toBuilder()
                        .setStoreUuid(com.google.protobuf.ByteString.copyFromUtf8("short"))
                        .build();
        assertThatThrownBy(() -> driver.registry().register(request))
                .isInstanceOf(PlacementDriverException.InvalidRequest.class)
                .hasMessage("store_uuid is 5 bytes; it must be 16");
    }

    @Test
    void persistsLastHeartbeat() {
        driver.registry().register(register(A, "127.0.0.1:1"));
        millis.addAndGet(5_000);
        StoreStats stats = StoreStats.newBuilder().setCapacityBytes(100).setWritable(true).build();
        driver.storeHeartbeats()
                .process(heartbeat(driver.clusterId(), 1).toBuilder().setStats(stats).build());
        reopen();
        assertThat(driver.registry().store(1).getStats()).isEqualTo(stats);
        assertThat(driver.registry().store(1).getLastHeartbeatMs()).isEqualTo(NOW + 5_000);
    }

    @Test
    void storeIsUpForTenSecondsAfterHeartbeatRegardlessOfWallClock() {
        driver.registry().register(register(A, "127.0.0.1:1"));
        assertThat(stateOfStore1()).isEqualTo(StoreState.STORE_STATE_UP);
        millis.addAndGet(3_600_000);
        nanos.addAndGet(10_000_000_000L);
        assertThat(stateOfStore1()).isEqualTo(StoreState.STORE_STATE_UP);
        nanos.addAndGet(1);
        assertThat(stateOfStore1()).isEqualTo(StoreState.STORE_STATE_DISCONNECTED);
        driver.storeHeartbeats().process(heartbeat(driver.clusterId(), 1));
        assertThat(stateOfStore1()).isEqualTo(StoreState.STORE_STATE_UP);
        reopen();
        assertThat(stateOfStore1()).isEqualTo(StoreState.STORE_STATE_DISCONNECTED);
    }

    private StoreState stateOfStore1() {
        return driver.registry().store(1).getState();
    }

    @Test
    void rejectsHeartbeatFromUnknownStore() {
        assertThatThrownBy(() -> driver.storeHeartbeats().process(heartbeat(driver.clusterId(), 9)))
                .isInstanceOf(PlacementDriverException.NotFound.class)
                .hasMessage("no store 9 is registered");
        assertThatThrownBy(() -> driver.registry().store(9))
                .isInstanceOf(PlacementDriverException.NotFound.class);
    }

    @Test
    void rejectsRequestsForAnotherCluster() {
        String message =
                "the request is for cluster 7, this placement driver serves cluster "
                        + driver.clusterId();
        assertThatThrownBy(() -> driver.storeHeartbeats().process(heartbeat(7, 1)))
                .isInstanceOf(PlacementDriverException.WrongCluster.class)
                .hasMessage(message);
        assertThatThrownBy(() -> driver.registry().bootstrap(bootstrap(7, 1, 1)))
                .isInstanceOf(PlacementDriverException.WrongCluster.class)
                .hasMessage(message);
        assertThatThrownBy(() ->
                        driver.regionHeartbeats()
                                .process(Requests.report(7, region(1, "", "", 1), 0, 0)))
                .isInstanceOf(PlacementDriverException.WrongCluster.class)
                .hasMessage(message);
    }

    @Test
    void rejectsDataDirectoryInUse() {
        assertThatThrownBy(
                        () -> SingleMember.open(directory.resolve("pd"), ServerEnvironment.DEFAULT))
                .isInstanceOf(DataDirectoryInUseException.class);
    }

    @Test
    void rejectsDataDirectoryOfStore() {
        Path store = directory.resolve("store");
        try (StorageEngine engine = StorageEngine.open(store, StorageOptions.defaults())) {
            engine.writeIdentity(new StoreIdentity(ProcessRole.STORE, A, 0, 0));
        }
        assertThatThrownBy(() -> SingleMember.open(store, ServerEnvironment.DEFAULT))
                .isInstanceOf(DataDirectoryUnusableException.class)
                .hasMessageContaining("belongs to a store, not to a placement driver");
    }

    @Test
    void rejectsMalformedMetadataAndReleasesDataDirectory() {
        node.close();
        try (StorageEngine engine =
                StorageEngine.open(directory.resolve("pd"), StorageOptions.defaults())) {
            engine.put(Bytes.utf8("tso-bound"), Bytes.utf8("soon"));
        }
        assertThatThrownBy(this::open)
                .isInstanceOf(IllegalStateException.class)
                .hasMessage(
                        "the data directory contains an entry that is not placement"
                                + " driver metadata: key \"tso-bound\"");
        StorageEngine.open(directory.resolve("pd"), StorageOptions.defaults()).close();
    }
}
