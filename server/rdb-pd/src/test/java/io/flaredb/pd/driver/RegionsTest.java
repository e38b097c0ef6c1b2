package io.flaredb.pd.driver;

import static io.flaredb.pd.driver.Requests.bootstrap;
import static io.flaredb.pd.driver.Requests.region;
import static io.flaredb.pd.driver.Requests.register;
import static io.flaredb.pd.driver.Requests.report;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.pd.PlacementDriverException;
import io.flaredb.pd.replication.PdNode;
import io.flaredb.pd.testing.SingleMember;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.meta.RegionEpoch;
import io.flaredb.proto.pd.AllocateSplitRequest;
import io.flaredb.proto.pd.AllocateSplitResponse;
import io.flaredb.proto.pd.RegionRoute;
import io.flaredb.proto.pd.SetRegionSettingRequest;
import io.flaredb.proto.pd.StoreStats;
import io.flaredb.rpc.ServerEnvironment;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests the region routing table: lookups, scans and region heartbeats. */
class RegionsTest {
    private static final Region LEFT = region(1, "", "m", 1);
    private static final Region RIGHT = region(2, "m", "", 1);

    @TempDir Path directory;

    private PdNode node;
    private PlacementDriver driver;

    @BeforeEach
    void openWithTwoStores() {
        open();
        driver.registry().register(register(new UUID(1, 1), "127.0.0.1:1"));
        driver.registry().register(register(new UUID(2, 2), "127.0.0.1:2"));
    }

    @AfterEach
    void close() {
        node.close();
    }

    private void open() {
        node = SingleMember.open(directory, ServerEnvironment.DEFAULT);
        driver = node.leader();
    }

    private void splitAt(String... keys) {
        driver.registry().bootstrap(bootstrap(driver.clusterId(), 1, 1, keys));
    }

    private void sendHeartbeat(Region region, long term, long appliedIndex) {
        driver.regionHeartbeats().process(report(driver.clusterId(), region, term, appliedIndex));
    }

    private RegionRoute route(String key) {
        return driver.routes().route(Bytes.utf8(key)).orElseThrow();
    }

    @Test
    void hasNoRegionsBeforeBootstrap() {
        assertThat(driver.isBootstrapped()).isFalse();
        assertThat(driver.routes().route(Bytes.utf8("a"))).isEmpty();
        assertThat(driver.routes().scan(KeyRange.ALL, 10)).isEmpty();
    }

    @Test
    void findsTheRegionOfAKeyAndItsStores() {
        splitAt("m");
        assertThat(route("").getRegion()).isEqualTo(LEFT);
        assertThat(route("lzzz").getRegion()).isEqualTo(LEFT);
        assertThat(route("m").getRegion()).isEqualTo(RIGHT);
        byte[] highest = new byte[4_096];
        Arrays.fill(highest, (byte) 0xff);
        RegionRoute last = driver.routes().route(Bytes.wrap(highest)).orElseThrow();
        assertThat(last.getRegion()).isEqualTo(RIGHT);
        assertThat(last.hasLeader()).isFalse();
        assertThat(last.getStoresList())
                .extracting(store -> store.getAddress())
                .containsExactly("127.0.0.1:1");
    }

    @Test
    void scansRegionsThatOverlapRange() {
        splitAt("b", "c");
        assertThat(scan("", "", 10)).containsExactly(1L, 2L, 3L);
        assertThat(scan("", "", 2)).containsExactly(1L, 2L);
        assertThat(scan("bb", "", 10)).containsExactly(2L, 3L);
        assertThat(scan("b", "c", 10)).containsExactly(2L);
        assertThat(scan("a", "b\0", 10)).containsExactly(1L, 2L);
        assertThat(scan("z", "a", 10)).isEmpty();
    }

    private List<Long> scan(String start, String end, int limit) {
        return driver
                .routes()
                .scan(new KeyRange(Bytes.utf8(start), Bytes.utf8(end)), limit)
                .stream()
                .map(route -> route.getRegion().getId())
                .toList();
    }

    @ParameterizedTest
    @ValueSource(ints = {0, -1, 10_001})
    void rejectsLimitOutOfRange(int limit) {
        assertThatThrownBy(() -> driver.routes().scan(KeyRange.ALL, limit))
                .isInstanceOf(PlacementDriverException.InvalidRequest.class)
                .hasMessage(
                        "limit is %s; it must be between 1 and 10000",
                        Integer.toUnsignedString(limit));
    }

    @Test
    void persistsLeaderAndTermButNotStatistics() {
        splitAt("m");
        sendHeartbeat(LEFT, 3, 50);
        assertThat(route("a").getLeader()).isEqualTo(LEFT.getPeers(0));
        assertThat(route("a").getTerm()).isEqualTo(3);
        assertThat(route("a").getAppliedIndex()).isEqualTo(50);
        assertThat(route("a").getApproximateSizeBytes()).isEqualTo(5_000);
        sendHeartbeat(LEFT, 3, 60);
        assertThat(route("a").getAppliedIndex()).isEqualTo(60);
        node.close();
        open();
        assertThat(route("a").getLeader()).isEqualTo(LEFT.getPeers(0));
        assertThat(route("a").getTerm()).isEqualTo(3);
        assertThat(route("a").getAppliedIndex()).isZero();
    }

    @Test
    void ignoresALeaderOfAnEarlierTerm() {
        splitAt("m");
        sendHeartbeat(LEFT, 3, 50);
        sendHeartbeat(LEFT, 2, 70);
        assertThat(route("a").getTerm()).isEqualTo(3);
        assertThat(route("a").getAppliedIndex()).isEqualTo(50);
    }

    private static Region moved() {
        return LEFT.toBuilder()
                .setEpoch(RegionEpoch.newBuilder().setConfVersion(2).setVersion(1))
                .addPeers(Peer.newBuilder().setId(8).setStoreId(2))
                .build();
    }

    @Test
    void persistsNewerDescriptorAndIgnoresStaleOne() {
        splitAt("m");
        Region moved = moved();
        sendHeartbeat(moved, 0, 1);
        assertThat(route("a").getRegion()).isEqualTo(moved);
        assertThat(route("a").getStoresCount()).isEqualTo(2);
        sendHeartbeat(LEFT, 0, 99);
        assertThat(route("a").getRegion()).isEqualTo(moved);
        node.close();
        open();
        assertThat(route("a").getRegion()).isEqualTo(moved);
    }

    @Test
    void acceptsNewerLeaderWithStaleDescriptor() {
        splitAt("m");
        sendHeartbeat(moved(), 3, 50);
        sendHeartbeat(LEFT, 4, 51);
        assertThat(route("a").getRegion()).isEqualTo(moved());
        assertThat(route("a").getTerm()).isEqualTo(4);
        assertThat(route("a").getAppliedIndex()).isEqualTo(51);
    }

    @Test
    void acceptsNewerDescriptorFromStaleLeader() {
        splitAt("m");
        sendHeartbeat(LEFT, 4, 50);
        sendHeartbeat(moved(), 3, 49);
        assertThat(route("a").getRegion()).isEqualTo(moved());
        assertThat(route("a").getTerm()).isEqualTo(4);
        assertThat(route("a").getAppliedIndex()).isEqualTo(50);
    }

    @Test
    void clearsLeaderThatWasRemovedFromRegion() {
        splitAt("m");
        sendHeartbeat(LEFT, 4, 50);
        Region without = moved().toBuilder().removePeers(0).build();
        sendHeartbeat(without, 3, 49);
        assertThat(route("a").hasLeader()).isFalse();
        sendHeartbeat(without, 5, 60);
        assertThat(route("a").getLeader()).isEqualTo(without.getPeers(0));
    }

    @Test
    void neverReusesAllocatedOrReportedPeerId() {
        splitAt("m");
        assertThat(driver.allocatePeerId()).isEqualTo(3);
        node.close();
        open();
        assertThat(driver.allocatePeerId()).isEqualTo(4);
        sendHeartbeat(moved(), 0, 1);
        assertThat(driver.allocatePeerId()).isEqualTo(9);
        Region back = moved().toBuilder().removePeers(1).build();
        sendHeartbeat(
                back.toBuilder()
                        .setEpoch(RegionEpoch.newBuilder().setConfVersion(3).setVersion(1))
                        .build(),
                0,
                2);
        node.close();
        open();
        assertThat(driver.allocatePeerId()).isEqualTo(10);
    }

    @Test
    void replacesARouteOnlyWhenAllItsKeysHaveANewRegion() {
        splitAt("m");
        reportRange(8, "t", "", 2);
        reportRange(2, "m", "p", 3);
        assertThat(route("z").getRegion()).isEqualTo(RIGHT);

        reportRange(9, "p", "t", 3);

        assertThat(driver.events().list())
                .extracting(event -> event.getMessage())
                .contains("region 8 was split off region 2", "region 9 was split off region 2");
        node.close();
        open();
        assertThat(scan("", "", 10)).containsExactly(1L, 2L, 9L, 8L);
    }

    @Test
    void routesToAChildWithoutALeader() {
        splitAt("m");
        driver.storeHeartbeats()
                .process(
                        Requests.heartbeat(driver.clusterId(), 1).toBuilder()
                                .addChangedRegions(Requests.atVersion(2, region(8, "t", "", 1)))
                                .addChangedRegions(Requests.atVersion(2, region(2, "m", "t", 1)))
                                .build());

        assertThat(scan("", "", 10)).containsExactly(1L, 2L, 8L);
    }

    @Test
    void neverRevivesARegionThatWasMergedAway() {
        splitAt("m");
        reportRange(1, "", "", 2);
        assertThat(driver.events().list().getLast().getMessage())
                .isEqualTo("region 2 was merged into region 1");
        node.close();
        open();

        reportRange(1, "", "m", 3);
        sendHeartbeat(RIGHT, 9, 1);
        assertThat(scan("", "", 10)).containsExactly(1L);

        reportRange(8, "m", "", 3);
        sendHeartbeat(RIGHT, 9, 1);
        assertThat(scan("", "", 10)).containsExactly(1L, 8L);
    }

    private void reportRange(long id, String start, String end, long version) {
        sendHeartbeat(Requests.atVersion(version, region(id, start, end, 1)), 1, 1);
    }

    @Test
    void rejectsInvalidPeers() {
        splitAt("m");
        long tooHigh = (1L << 32) + 3;
        assertRejected(
                peer(-1, 2),
                "region 1: peer id is 18446744073709551615; it must be between 1 and "
                        + (tooHigh - 1));
        assertRejected(
                peer(tooHigh, 2),
                "region 1: peer id is 4294967299; it must be between 1 and 4294967298");
        assertRejected(peer(0, 2), "region 1: peer id is 0; it must be between 1 and 4294967298");
        assertRejected(peer(1, 2), "region 1: two peers have id 1");
        assertRejected(peer(8, 1), "region 1: two peers are on store 1");
        assertThat(driver.allocatePeerId()).isEqualTo(3);
    }

    private void assertRejected(Peer added, String message) {
        Region.Builder next = moved().toBuilder().setPeers(1, added);
        assertThatThrownBy(() -> sendHeartbeat(next.build(), 0, 0))
                .isInstanceOf(PlacementDriverException.InvalidRequest.class)
                .hasMessage(message);
    }

    private static Peer peer(long id, long storeId) {
        return Peer.newBuilder().setId(id).setStoreId(storeId).build();
    }

    @Test
    void rejectsInconsistentHeartbeats() {
        splitAt("m");
        assertThatThrownBy(() -> reportRange(2, "n", "", 2))
                .hasMessage("region 2: its start key cannot change");
        assertThatThrownBy(() ->
                        driver.regionHeartbeats()
                                .process(
                                        report(driver.clusterId(), LEFT, 0, 0).toBuilder()
                                                .setLeader(RIGHT.getPeers(0))
                                                .build()))
                .isInstanceOf(PlacementDriverException.InvalidRequest.class)
                .hasMessage("region 1: its leader is not one of its peers");
        assertThatThrownBy(() -> sendHeartbeat(region(1, "", "n", 1), 0, 0))
                .isInstanceOf(PlacementDriverException.InvalidRequest.class)
                .hasMessage(
                        "region 1: the descriptor differs from the stored one but has the same epoch");
    }

    @Test
    void anInvalidHeartbeatDoesNotAffectTheRestOfItsBatch() {
        splitAt("m");

        var responses =
                driver.regionHeartbeats()
                        .processAll(
                                List.of(
                                        report(0, region(1, "", "n", 1), 4, 1),
                                        report(0, RIGHT, 4, 1)));

        assertThat(responses)
                .extracting(response -> response.getRejection().isEmpty())
                .containsExactly(false, true);
        assertThat(route("z").getTerm()).isEqualTo(4);
    }

    @Test
    void splitsAtTheEdgesOfAProtectedPrefixButNotInside() {
        splitAt("m");
        protect("user/");
        node.close();
        open();

        assertThatThrownBy(() -> allocateSplit("user/7"))
                .hasMessageContainingAll("user/7", "protected prefix");
        assertThatThrownBy(() -> allocateSplit("m")).hasMessageContaining("not inside the region");
        assertThat(allocateSplit("user/").getRegionId()).isEqualTo(3);
        assertThat(allocateSplit("user0").getPeersList()).containsExactly(peer(6, 1));
        assertThat(driver.checkpoint().getConfig().getRegionSettings().getProtectedPrefixesList())
                .hasSize(1);
    }

    @Test
    void cannotProtectAPrefixThatIsOrWillBeDivided() {
        splitAt("g5", "m");
        allocateSplit("x5");

        assertThatThrownBy(() -> protect("g")).hasMessageContaining("region 2 starts inside it");
        assertThatThrownBy(() -> protect("x")).hasMessageContaining("in progress");
        assertThatThrownBy(() -> protect("")).hasMessageContaining("between 1 and 256");
    }

    @Test
    void rejectsASplitOnAStoreWithTooManyReplicas() {
        splitAt("m");
        driver.storeHeartbeats()
                .process(
                        Requests.heartbeat(0, 1).toBuilder()
                                .setStats(StoreStats.newBuilder().setRegionCount(1_024))
                                .build());

        assertThatThrownBy(() -> allocateSplit("x")).hasMessageContaining("limit of 1024 replicas");
    }

    private void protect(String prefix) {
        driver.splits()
                .set(
                        SetRegionSettingRequest.newBuilder()
                                .setProtectPrefix(ByteString.copyFromUtf8(prefix))
                                .build());
    }

    private AllocateSplitResponse allocateSplit(String key) {
        return driver.splits()
                .allocate(
                        AllocateSplitRequest.newBuilder()
                                .setRegion(route(key).getRegion())
                                .setSplitKey(ByteString.copyFromUtf8(key))
                                .build());
    }
}
