package io.flaredb.pd.driver;

import static io.flaredb.pd.driver.Requests.bootstrap;
import static io.flaredb.pd.driver.Requests.heartbeat;
import static io.flaredb.pd.driver.Requests.region;
import static io.flaredb.pd.driver.Requests.register;
import static io.flaredb.pd.driver.Requests.report;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnknownFieldSet;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.pd.PlacementDriverException;
import io.flaredb.pd.metadata.ClusterState;
import io.flaredb.pd.metadata.MetadataCodec;
import io.flaredb.pd.metadata.StoreRecord;
import io.flaredb.pd.replication.PdNode;
import io.flaredb.pd.testing.SingleMember;
import io.flaredb.pd.tso.TimestampOracle;
import io.flaredb.pd.tso.TimestampRateLimiter;
import io.flaredb.pd.tso.TimestampsUnavailableException;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.meta.RegionEpoch;
import io.flaredb.proto.pd.RegionHeartbeatRequest;
import io.flaredb.proto.pd.RegionRoute;
import io.flaredb.proto.pd.StoreStats;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.time.TimeSource;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.TreeMap;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicLong;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests requests from a sender that knows everything that the read RPCs return. */
class ForgedRequestTest {
    private static final long SECRET = 42;
    private static final Region REGION = region(1, "", "", 1);

    @TempDir Path directory;

    private final AtomicLong nanos = new AtomicLong();
    private PdNode node;
    private PlacementDriver driver;
    private long cluster;

    @BeforeEach
    void bootstrapOneStore() {
        node =
                SingleMember.open(
                        directory,
                        ServerEnvironment.DEFAULT.withClock(
                                new TimeSource(System::currentTimeMillis, nanos::get)));
        driver = node.leader();
        cluster = driver.clusterId();
        driver.registry()
                .register(
                        register(new UUID(1, 1), "a:1").toBuilder().setIncarnation(SECRET).build());
        driver.registry()
                .bootstrap(bootstrap(cluster, 1, 1).toBuilder().setIncarnation(SECRET).build());
    }

    @AfterEach
    void close() {
        node.close();
    }

    private RegionHeartbeatRequest fromLeader(Region region, long term) {
        return report(cluster, region, term, 1).toBuilder().setIncarnation(SECRET).build();
    }

    private RegionRoute route() {
        return driver.routes().route(Bytes.utf8("a")).orElseThrow();
    }

    private static void assertInvalid(ThrowingCallable call, String message) {
        assertThatThrownBy(call)
                .isInstanceOf(PlacementDriverException.InvalidRequest.class)
                .hasMessageContaining(message);
    }

    @Test
    void rejectsRequestsInTheNameOfAnotherStore() {
        assertThat(driver.registry().store(1).getIncarnation()).isZero();
        var raising =
                heartbeat(cluster, 1).toBuilder()
                        .setStats(StoreStats.newBuilder().setLogPosition(1 << 30));
        for (String address : new String[] {"", "a:1"}) {
            assertThatThrownBy(() ->
                            driver.storeHeartbeats().process(raising.setAddress(address).build()))
                    .isInstanceOf(PlacementDriverException.AddressTaken.class);
        }
        assertThatThrownBy(() -> driver.regionHeartbeats().process(report(cluster, REGION, 9, 1)))
                .isInstanceOf(PlacementDriverException.AddressTaken.class);
        assertThatThrownBy(() -> driver.registry().bootstrap(bootstrap(cluster, 1, 1)))
                .isInstanceOf(PlacementDriverException.AddressTaken.class);
        assertThatThrownBy(() ->
                        driver.registry()
                                .register(
                                        register(new UUID(2, 2), "a:2").toBuilder()
                                                .setStoreId(1)
                                                .setLogPosition(1 << 30)
                                                .build()))
                .isInstanceOf(PlacementDriverException.WrongCluster.class);

        assertThat(driver.registry().store(1).getStats().getLogPosition()).isZero();
        assertThat(route().getTerm()).isZero();
    }

    @Test
    void rejectsImplausibleNumbers() {
        for (long huge : new long[] {Long.MAX_VALUE, -1}) {
            assertInvalid(
                    () -> driver.regionHeartbeats().process(fromLeader(REGION, huge)), "term is");
            RegionEpoch epoch = REGION.getEpoch();
            assertInvalid(
                    () ->
                            driver.regionHeartbeats()
                                    .process(
                                            fromLeader(
                                                    REGION.toBuilder()
                                                            .setEpoch(
                                                                    epoch.toBuilder()
                                                                            .setConfVersion(huge))
                                                            .build(),
                                                    1)),
                    "conf_version is");
            assertInvalid(
                    () ->
                            driver.regionHeartbeats()
                                    .process(
                                            fromLeader(
                                                    REGION.toBuilder()
                                                            .setEpoch(
                                                                    epoch.toBuilder()
                                                                            .setVersion(huge))
                                                            .build(),
                                                    1)),
                    "version is");
            assertInvalid(
                    () ->
                            driver.storeHeartbeats()
                                    .process(
                                            heartbeat(cluster, 1).toBuilder()
                                                    .setIncarnation(SECRET)
                                                    .setStats(
                                                            StoreStats.newBuilder()
                                                                    .setLogPosition(huge))
                                                    .build()),
                    "log_position is");
            assertInvalid(
                    () ->
                            driver.registry()
                                    .register(
                                            register(new UUID(2, 2), "a:2").toBuilder()
                                                    .setLogPosition(huge)
                                                    .build()),
                    "log_position is");
        }
    }

    @Test
    void rejectsOversizedFields() {
        assertInvalid(
                () ->
                        driver.registry()
                                .register(register(new UUID(2, 2), "a".repeat(3 << 20) + ":1")),
                "the length of the address is 3145730; the maximum is 260");
        UnknownFieldSet padding =
                UnknownFieldSet.newBuilder()
                        .addField(
                                99,
                                UnknownFieldSet.Field.newBuilder()
                                        .addLengthDelimited(ByteString.copyFrom(new byte[20_000]))
                                        .build())
                        .build();
        assertInvalid(
                () ->
                        driver.regionHeartbeats()
                                .process(
                                        fromLeader(
                                                REGION.toBuilder()
                                                        .setUnknownFields(padding)
                                                        .build(),
                                                1)),
                "the maximum is 16384");
        assertInvalid(
                () ->
                        driver.storeHeartbeats()
                                .process(
                                        heartbeat(cluster, 1).toBuilder()
                                                .setStats(
                                                        StoreStats.newBuilder()
                                                                .setUnknownFields(padding))
                                                .build()),
                "the maximum is 320");
        var splits = bootstrap(cluster, 1, 1).toBuilder();
        for (int i = 0; i < 300; i++) {
            splits.addSplitKeys(ByteString.copyFromUtf8("%04000d".formatted(i)));
        }
        assertInvalid(() -> driver.registry().bootstrap(splits.build()), "the maximum is 1048576");
    }

    @Test
    void limitsTheNumberOfStores() {
        TreeMap<Long, StoreRecord> stores = new TreeMap<>();
        for (long id = 1; id <= RequestLimits.MAX_STORES; id++) {
            stores.put(id, new StoreRecord(id, new UUID(id, id), "a:" + id, 0));
        }
        ClusterState full =
                new MetadataCodec.StateBuilder()
                        .build()
                        .after(stores.values().stream().map(MetadataCodec::store).toList())
                        .after(List.of(MetadataCodec.nextStoreId(stores.size() + 1L)));
        assertInvalid(
                () ->
                        StoreRegistration.of(register(new UUID(0, 0), "b:1"))
                                .decide(
                                        full,
                                        cluster,
                                        0,
                                        id -> false,
                                        store -> store,
                                        Duration.ZERO),
                "the cluster has 4096 stores");
        assertThat(
                        StoreRegistration.of(register(new UUID(1, 1), "b:1"))
                                .decide(
                                        full,
                                        cluster,
                                        0,
                                        id -> false,
                                        store -> store,
                                        Duration.ZERO))
                .hasSize(1);
    }

    @Test
    void realLeaderCorrectsRouteThatAnotherStoreForged() {
        driver.registry().register(register(new UUID(2, 2), "a:2"));
        Region forged =
                REGION.toBuilder()
                        .setEpoch(RegionEpoch.newBuilder().setConfVersion(1_000).setVersion(1_000))
                        .setPeers(0, Peer.newBuilder().setId(2).setStoreId(2))
                        .build();
        driver.regionHeartbeats().process(report(cluster, forged, 1L << 60, 1));
        for (int seconds = 0; seconds <= 10; seconds += 2) {
            assertThat(route().getRegion()).isEqualTo(forged);
            driver.regionHeartbeats().process(fromLeader(REGION, 3));
            nanos.addAndGet(Duration.ofSeconds(2).toNanos());
        }
        assertThat(route().getRegion()).isEqualTo(REGION);
        assertThat(route().getLeader()).isEqualTo(REGION.getPeers(0));
        assertThat(route().getTerm()).isEqualTo(3);
    }

    @Test
    void deposedLeaderDoesNotOverrideRouteThatIsConfirmed() {
        for (int seconds = 0; seconds <= 20; seconds += 2) {
            driver.regionHeartbeats().process(fromLeader(REGION, 4));
            driver.regionHeartbeats().process(fromLeader(REGION, 3));
            assertThat(route().getTerm()).isEqualTo(4);
            nanos.addAndGet(Duration.ofSeconds(2).toNanos());
        }
    }

    @Test
    void largeRequestsMoveTimestampsAtMostOneMinuteAhead() {
        TimestampRateLimiter limiter = new TimestampRateLimiter(nanos::get);
        for (int millis = 0; millis < 60_000; millis++) {
            limiter.admit("", TimestampOracle.MAX_COUNT);
        }
        assertThatThrownBy(() -> limiter.admit("", TimestampOracle.MAX_COUNT))
                .isInstanceOf(TimestampsUnavailableException.class);
        limiter.admit("", 1);
        nanos.addAndGet(Duration.ofMillis(1).toNanos());
        limiter.admit("", TimestampOracle.MAX_COUNT);
    }

    @Test
    void disputeNeitherUndoesARangeChangeNorRevivesARegion() {
        Region left = Requests.atVersion(2, region(1, "", "m", 1));
        Region right = Requests.atVersion(2, region(2, "m", "", 1));
        Region merged = Requests.atVersion(3, REGION);
        List.of(left, right, merged)
                .forEach(region -> driver.regionHeartbeats().process(fromLeader(region, 1)));

        for (int seconds = 0; seconds <= 20; seconds += 2) {
            driver.regionHeartbeats().process(fromLeader(left, 1));
            driver.regionHeartbeats().process(fromLeader(right, 1));
            nanos.addAndGet(Duration.ofSeconds(2).toNanos());
        }

        assertThat(driver.routes().scan(KeyRange.ALL, 9))
                .extracting(RegionRoute::getRegion)
                .containsExactly(merged);
    }
}
