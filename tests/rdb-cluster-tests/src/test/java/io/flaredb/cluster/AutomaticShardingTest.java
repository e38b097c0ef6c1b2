package io.flaredb.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.admin.RegionInfo;
import io.flaredb.net.HostAndPort;
import io.flaredb.pd.PdOptions;
import io.flaredb.pd.server.PlacementDriverServer;
import io.flaredb.server.InitialRegions;
import io.flaredb.server.StoreOptions;
import io.flaredb.server.StoreServer;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Executors;
import java.util.function.Consumer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Tests that real stores and a real placement driver split and move regions without an operator.
 */
final class AutomaticShardingTest {
    private static final HostAndPort ANY_PORT = HostAndPort.parse("127.0.0.1:0");
    private static final Duration DEADLINE = Duration.ofMinutes(3);
    private static final long MAX_SIZE = 256 << 10;

    @TempDir Path directory;
    private final List<StoreServer> stores = new CopyOnWriteArrayList<>();
    private final List<Throwable> failures = new CopyOnWriteArrayList<>();
    private PlacementDriverServer pd;
    private FlareDb db;

    @BeforeEach
    void startCluster() {
        pd =
                PlacementDriverServer.start(
                        ANY_PORT,
                        directory.resolve("pd"),
                        PdOptions.defaults()
                                .withRegionMaxSizeBytes(MAX_SIZE)
                                .withMaxStoreDownTime(Duration.ofSeconds(8))
                                .withRegionMergeDelay(Duration.ofSeconds(1)),
                        failures::add);
        try (var threads = Executors.newFixedThreadPool(3)) {
            List.of("a", "b", "c").forEach(name -> threads.execute(() -> startStore(name)));
        }
        db =
                FlareDb.connect(
                        pd.address().toString(), FlareDbOptions.defaults().withTimeout(DEADLINE));
    }

    private void startStore(String name) {
        StoreOptions options =
                LocalCluster.DEFAULTS
                        .withHeartbeatInterval(Duration.ofMillis(300))
                        .withInitialRegions(new InitialRegions(3, List.of()));
        stores.add(
                StoreServer.start(
                        directory.resolve(name),
                        ANY_PORT,
                        List.of(pd.address()),
                        options,
                        failures::add));
    }

    @AfterEach
    void stopCluster() {
        db.close();
        stores.forEach(StoreServer::close);
        pd.close();
        assertThat(failures).isEmpty();
    }

    @Test
    void keepsAProtectedPrefixInOneRegion() {
        db.cluster().protectPrefix(Bytes.utf8("m/"));
        load("a/", 1);
        load("z/", 1);
        assertThatThrownBy(() -> db.cluster().splitRegion(Bytes.utf8("m/7")))
                .isInstanceOf(InvalidRequestException.class)
                .hasMessageContainingAll("m/7", "protected prefix");

        load("m/", 200);

        awaitRegions(regions ->
                assertThat(regions)
                        .extracting(region -> region.range().startInclusive())
                        .containsExactly(Bytes.EMPTY, Bytes.utf8("m/"), Bytes.utf8("m0")));
    }

    @Test
    void movesReplicasFromADecommissionedStoreAndALostStoreToNewStores() {
        load("a/", 10);
        startStore("d");
        db.cluster().decommissionStore(1);
        awaitReplicasOn(2L, 3L, 4L);

        startStore("e");
        stores.remove(3).close();
        awaitReplicasOn(2L, 3L, 5L);

        assertThat(db.raw().count(KeyRange.ALL)).isEqualTo(10);
    }

    private void awaitReplicasOn(Long... storeIds) {
        awaitRegions(regions ->
                assertThat(regions.getFirst().peerStoreIds()).containsExactlyInAnyOrder(storeIds));
    }

    private void load(String prefix, int keys) {
        for (int i = 0; i < keys; i++) {
            db.raw().put(key(prefix, i), Bytes.wrap(new byte[4_096]));
        }
    }

    private static Bytes key(String prefix, int index) {
        return Bytes.utf8(prefix + "%06d".formatted(index));
    }

    private void awaitRegions(Consumer<List<RegionInfo>> assertion) {
        await().atMost(DEADLINE).untilAsserted(() -> assertion.accept(db.cluster().regions()));
    }
}
