package io.flaredb.pd.driver;

import static io.flaredb.pd.driver.Requests.bootstrap;
import static io.flaredb.pd.driver.Requests.region;
import static io.flaredb.pd.driver.Requests.register;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.KeyRange;
import io.flaredb.pd.PlacementDriverException;
import io.flaredb.pd.metadata.ClusterState;
import io.flaredb.pd.metadata.MetadataCodec;
import io.flaredb.pd.replication.PdNode;
import io.flaredb.pd.testing.SingleMember;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.pd.BootstrapRequest;
import io.flaredb.proto.pd.BootstrapResponse;
import io.flaredb.proto.pd.RegionRoute;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.time.TimeSource;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;

/** Tests the creation of a new cluster's initial regions. */
class ClusterBootstrapTest {
    private static final long THREE_SECONDS = Duration.ofSeconds(3).toNanos();

    @TempDir Path directory;

    private final AtomicLong nanos = new AtomicLong();
    private PdNode node;
    private PlacementDriver driver;

    @BeforeEach
    void openWithFourStores() {
        open();
        for (int i = 1; i <= 4; i++) {
            driver.registry().register(register(new UUID(i, i), "127.0.0.1:" + i));
        }
    }

    @AfterEach
    void close() {
        node.close();
    }

    private void open() {
        node =
                SingleMember.open(
                        directory.resolve("pd"),
                        ServerEnvironment.DEFAULT.withClock(
                                new TimeSource(System::currentTimeMillis, nanos::get)));
        driver = node.leader();
    }

    private BootstrapResponse requestBootstrap(long storeId, int replicas, String... splitKeys) {
        return driver.registry()
                .bootstrap(bootstrap(driver.clusterId(), storeId, replicas, splitKeys));
    }

    private List<Region> regions() {
        return driver.routes().scan(KeyRange.ALL, 100).stream()
                .map(RegionRoute::getRegion)
                .toList();
    }

    private static List<Long> storesOf(Region region) {
        return region.getPeersList().stream().map(Peer::getStoreId).toList();
    }

    @Test
    void bootstrapsSingleReplicaClusterImmediately() {
        BootstrapResponse response = requestBootstrap(1, 1);
        assertThat(response.getBootstrapped()).isTrue();
        assertThat(response.getMissingStores()).isZero();
        assertThat(response.getRegionsList()).containsExactly(region(1, "", "", 1));
        assertThat(regions()).containsExactly(region(1, "", "", 1));
        assertThat(driver.isBootstrapped()).isTrue();
    }

    @Test
    void waitsUntilEachReplicaHasAStore() {
        assertThat(requestBootstrap(1, 3).getMissingStores()).isEqualTo(2);
        assertThat(requestBootstrap(1, 3).getMissingStores()).isEqualTo(2);
        assertThat(requestBootstrap(4, 3).getMissingStores()).isEqualTo(1);
        assertThat(driver.isBootstrapped()).isFalse();
        assertThat(requestBootstrap(2, 3).getRegionsList()).hasSize(1);
        assertThat(requestBootstrap(1, 3).getRegionsList()).isEqualTo(regions());
        assertThat(storesOf(regions().getFirst())).containsExactlyInAnyOrder(1L, 2L, 4L);
    }

    @Test
    void splitsKeySpaceAndRotatesPeerOrder() {
        requestBootstrap(1, 3, "g", "n", "t");
        requestBootstrap(2, 3, "g", "n", "t");
        requestBootstrap(3, 3, "g", "n", "t");
        assertThat(regions()).extracting(Region::getId).containsExactly(1L, 2L, 3L, 4L);
        assertThat(regions())
                .extracting(region -> region.getStartKey().toStringUtf8())
                .containsExactly("", "g", "n", "t");
        assertThat(regions())
                .extracting(region -> region.getEndKey().toStringUtf8())
                .containsExactly("g", "n", "t", "");
        assertThat(regions())
                .extracting(ClusterBootstrapTest::storesOf)
                .containsExactly(
                        List.of(1L, 2L, 3L),
                        List.of(2L, 3L, 1L),
                        List.of(3L, 1L, 2L),
                        List.of(1L, 2L, 3L));
        assertThat(regions().stream().flatMap(region -> region.getPeersList().stream()))
                .extracting(Peer::getId)
                .doesNotHaveDuplicates()
                .hasSize(12);
        assertThat(driver.allocatePeerId()).isEqualTo(13);
    }

    @Test
    void ignoresRequestedLayoutAfterBootstrap() {
        requestBootstrap(1, 1, "m");
        node.close();
        open();
        assertThat(requestBootstrap(2, 3, "x").getBootstrapped()).isTrue();
        assertThat(requestBootstrap(2, 3, "x").getRegionsList()).isEmpty();
        assertThat(requestBootstrap(1, 1).getRegionsList())
                .containsExactly(region(1, "", "m", 1), region(2, "m", "", 1));
    }

    @Test
    void rejectsLayoutThatDiffersFromWaitingStore() {
        requestBootstrap(1, 3, "g", "n", "t", "x");
        assertThatThrownBy(() -> requestBootstrap(2, 3))
                .isInstanceOf(PlacementDriverException.FailedPrecondition.class)
                .hasMessage(
                        "store 2 requests 1 region of 3 replicas, but waiting store 1"
                                + " requests 5 regions of 3 replicas split at \"g\", \"n\","
                                + " \"t\", ...; all stores of a new cluster must request the"
                                + " same initial regions");
        assertThat(requestBootstrap(1, 3, "g", "n", "t", "x").getMissingStores()).isEqualTo(2);
    }

    @Test
    void onlyWaitingStoreMayChangeItsLayout() {
        requestBootstrap(1, 3);
        assertThat(requestBootstrap(1, 2, "m").getMissingStores()).isEqualTo(1);
        assertThat(requestBootstrap(2, 2, "m").getBootstrapped()).isTrue();
    }

    @Test
    void dropsWaitingStoreAfterTimeout() {
        requestBootstrap(1, 3, "a");
        nanos.addAndGet(THREE_SECONDS);
        assertThat(requestBootstrap(2, 2).getMissingStores()).isEqualTo(1);
        nanos.addAndGet(THREE_SECONDS);
        assertThat(requestBootstrap(3, 2).getMissingStores()).isEqualTo(1);
        assertThat(requestBootstrap(4, 2).getBootstrapped()).isTrue();
        assertThat(storesOf(regions().getFirst())).containsExactly(3L, 4L);
    }

    @Test
    void keepsRequestedReplicaCountAfterFailedWrite() {
        ClusterBootstrap first = new ClusterBootstrap(id -> true);
        ClusterState empty = new MetadataCodec.StateBuilder().build(); // never updated
        BootstrapSpec layout = new BootstrapSpec(3, List.of());
        for (long store = 1; store <= 3; store++) {
            first.decide(empty, store, layout);
        }
        ClusterState next = empty.after(first.decide(empty, 4, layout));
        assertThat(next.regions())
                .extracting(route -> storesOf(route.getRegion()))
                .containsExactly(List.of(1L, 2L, 3L));
    }

    @Test
    void discardsWaitingStoresOnRestart() {
        requestBootstrap(1, 2);
        node.close();
        open();
        assertThat(requestBootstrap(2, 2).getMissingStores()).isEqualTo(1);
        assertThat(requestBootstrap(1, 2).getBootstrapped()).isTrue();
    }

    static Stream<Arguments> invalidRequests() {
        BootstrapRequest one = BootstrapRequest.newBuilder().setReplicas(1).build();
        ByteString longKey = ByteString.copyFrom(new byte[4_097]);
        return Stream.of(
                Arguments.of(
                        "replica count is 0; it must be between 1 and 7",
                        one.toBuilder().setReplicas(0)),
                Arguments.of(
                        "replica count is 8; it must be between 1 and 7",
                        one.toBuilder().setReplicas(8)),
                Arguments.of(
                        "replica count is 4294967295; it must be between 1 and 7",
                        one.toBuilder().setReplicas(-1)),
                Arguments.of("key is empty", one.toBuilder().addSplitKeys(ByteString.EMPTY)),
                Arguments.of("key is 4097 bytes", one.toBuilder().addSplitKeys(longKey)),
                Arguments.of(
                        "split key \"a\" follows \"b\"; split keys must be strictly ascending",
                        bootstrap(0, 0, 1, "b", "a").toBuilder()),
                Arguments.of(
                        "split key \"a\" follows \"a\"; split keys must be strictly ascending",
                        bootstrap(0, 0, 1, "a", "a").toBuilder()));
    }

    @ParameterizedTest(name = "{0}")
    @MethodSource("invalidRequests")
    void rejectsInvalidLayout(String message, BootstrapRequest.Builder request) {
        request.setClusterId(driver.clusterId()).setStoreId(1);
        assertThatThrownBy(() -> driver.registry().bootstrap(request.build()))
                .isInstanceOf(PlacementDriverException.InvalidRequest.class)
                .hasMessageContaining(message);
        assertThat(requestBootstrap(1, 1).getBootstrapped()).isTrue();
    }

    @Test
    void rejectsUnregisteredStore() {
        assertThatThrownBy(() -> requestBootstrap(9, 1))
                .isInstanceOf(PlacementDriverException.NotFound.class)
                .hasMessage("no store 9 is registered");
    }
}
