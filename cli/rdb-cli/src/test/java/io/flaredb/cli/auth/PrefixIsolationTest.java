package io.flaredb.cli.auth;

import static com.google.protobuf.ByteString.copyFromUtf8;
import static io.flaredb.bytes.Bytes.utf8;
import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.AccessDeniedException;
import io.flaredb.client.Expiry;
import io.flaredb.client.FlareDb;
import io.flaredb.client.admin.RegionInfo;
import io.flaredb.client.auth.Permission;
import io.flaredb.client.lease.LeaseId;
import io.flaredb.net.HostAndPort;
import io.flaredb.proto.kv.FlareKvGrpc;
import io.flaredb.proto.kv.FlareWatchGrpc;
import io.flaredb.proto.kv.LeaseGetRequest;
import io.flaredb.proto.kv.LeaseGrantRequest;
import io.flaredb.proto.kv.LeaseKeysRequest;
import io.flaredb.proto.kv.RawGetRequest;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.proto.kv.RegionError;
import io.flaredb.proto.kv.RequestId;
import io.flaredb.proto.kv.ResolveWriteRequest;
import io.flaredb.proto.kv.WatchRegionRequest;
import io.flaredb.proto.pd.GetActivityRequest;
import io.flaredb.proto.pd.GetConfigRequest;
import io.flaredb.proto.pd.GetRegionRequest;
import io.flaredb.proto.pd.PlacementDriverGrpc;
import io.flaredb.proto.pd.ScanRegionsRequest;
import io.flaredb.proto.region.CheckWritableRequest;
import io.flaredb.proto.region.FlareRegionGrpc;
import io.grpc.ManagedChannel;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.Timer;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.io.TempDir;

/** Checks what users with a prefix see and change in a cluster whose boundaries are whole keys. */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
class PrefixIsolationTest {
    private static final String OWN = "app/customers/m";
    private static final String ADA = "other/ada@example.com/1";
    private static final String ADELE = "other/adele@example.com/1";
    private static final String HIDDEN = "\u00ff\u00ff"; // in ISO 8859-1
    private static final String GRACE = "other/grace@example.com/1";

    private final MeterRegistry meters = new SimpleMeterRegistry();
    private SecuredStores cluster;
    private HostAndPort storeAddress;
    private FlareDb root;
    private FlareDb app;
    private ManagedChannel appToPd;
    private ManagedChannel appToStore;

    @BeforeAll
    void start(@TempDir Path directory) {
        cluster = new SecuredStores(directory);
        storeAddress = cluster.addStore("store", meters).address();
        root = cluster.connect("root");
        for (String key : List.of(OWN, ADA, ADELE, GRACE)) {
            root.cluster().splitRegion(utf8(key));
        }
        await().until(() -> root.cluster().regions().size() == 5);
        root.cluster().protectPrefix(utf8("other/tony@example.com/"));
        app = user("app", Permission.READ, Permission.WRITE);
        appToPd = cluster.channel(cluster.pdAddress(), "app");
        appToStore = cluster.channel(storeAddress, "app");
    }

    @AfterAll
    void stop() throws Exception {
        cluster.close();
    }

    @Test
    void listingHasEveryRegionButOnlyReadableBoundaries() {
        assertThat(starts(root)).containsExactly("", OWN, ADA, ADELE, GRACE);
        assertThat(starts(app)).containsExactly("", OWN, HIDDEN, HIDDEN, HIDDEN);
        assertThat(starts(user("writer", Permission.WRITE)))
                .containsExactly("", HIDDEN, HIDDEN, HIDDEN, HIDDEN);
        assertThat(app.cluster().health().regions()).hasSize(5);
    }

    @Test
    void listingContinuesAmongHiddenRegions() {
        var request =
                ScanRegionsRequest.newBuilder()
                        .setListing(true)
                        .setStartRegionId(context(2).getRegionId())
                        .setLimit(2);

        assertThat(
                        PlacementDriverGrpc.newBlockingStub(appToPd)
                                .scanRegions(request.build())
                                .getRoutesList())
                .extracting(route -> route.getRegion().getId())
                .containsExactly(context(2).getRegionId(), context(3).getRegionId());
    }

    @Test
    void placementDriverShowsNoKeyOfAnotherUser() {
        var stub = PlacementDriverGrpc.newBlockingStub(appToPd);
        await().until(() -> {
            root.raw().put(utf8(ADA), utf8("busy"));
            return stub
                    .getActivity(GetActivityRequest.getDefaultInstance())
                    .getSamplesList()
                    .stream()
                    .anyMatch(sample ->
                            sample.getRangesList().stream()
                                    .anyMatch(range ->
                                            range.getStartKey()
                                                    .toString(ISO_8859_1)
                                                    .equals(HIDDEN)));
        });

        assertThat(
                        List.<Object>of(
                                stub.scanRegions(
                                        ScanRegionsRequest.newBuilder().setLimit(10).build()),
                                stub.getRegion(
                                        GetRegionRequest.newBuilder()
                                                .setKey(copyFromUtf8("app/z"))
                                                .build()),
                                stub.getActivity(GetActivityRequest.getDefaultInstance()),
                                stub.getConfig(GetConfigRequest.getDefaultInstance())))
                .allSatisfy(response -> assertThat(response.toString()).doesNotContain("other"));
    }

    @Test
    void regionErrorsShowNoKeyOfAnotherUser() {
        RegionContext outdated = context(1).toBuilder().clearRegionEpoch().build();
        var get = RawGetRequest.newBuilder().setKey(copyFromUtf8("app/a"));
        var watch =
                WatchRegionRequest.newBuilder()
                        .setContext(outdated)
                        .setStartKey(copyFromUtf8("app/x"))
                        .setEndKey(copyFromUtf8("app/y"));
        var kv = FlareKvGrpc.newBlockingStub(appToStore);

        assertThat(
                        List.of(
                                kv.rawGet(get.setContext(outdated).build()).getRegionError(),
                                kv.rawGet(get.setContext(context(1)).build()).getRegionError(),
                                FlareWatchGrpc.newBlockingStub(appToStore)
                                        .watchRegion(watch.build())
                                        .next()
                                        .getRegionError(),
                                FlareRegionGrpc.newBlockingStub(appToStore)
                                        .checkWritable(
                                                CheckWritableRequest.newBuilder()
                                                        .setContext(outdated)
                                                        .build())
                                        .getRegionError()))
                .allSatisfy(error ->
                        assertThat(error.toString()).contains(OWN).doesNotContain("other"));
    }

    @Test
    void userWhoMayOnlyWriteDoesSoWithoutSeeingABoundary() {
        FlareDb dropBox = user("drop-box", Permission.WRITE);
        Bytes left = utf8("app/customers/drop/1");
        Bytes right = utf8("app/customers/zzzz/1");
        Bytes value = utf8("1");
        ManagedChannel channel = cluster.channel(cluster.pdAddress(), "drop-box");
        var route = GetRegionRequest.newBuilder().setKey(copyFromUtf8("app/a")).build();

        assertThat(PlacementDriverGrpc.newBlockingStub(channel).getRegion(route).toString())
                .doesNotContain(OWN);

        dropBox.raw().put(left, value);
        dropBox.raw().batchPut(Map.of(left, value, right, value));
        dropBox.cas().put(right, value);
        dropBox.runTransaction(tx -> List.of(left, right).forEach(key -> tx.put(key, value)));
        assertThat(root.raw().batchGet(List.of(left, right))).hasSize(2);
        assertThat(root.cas().batchGet(List.of(left, right))).hasSize(2);
        dropBox.raw().deleteRange(new KeyRange(left, right.next()));
        dropBox.cas().deleteRange(new KeyRange(left, right.next()));
        assertThat(root.raw().batchGet(List.of(left, right))).isEmpty();
        assertThat(root.cas().batchGet(List.of(left, right))).isEmpty();
    }

    @Test
    void healthProbesHiddenRegions() {
        FlareDb monitor = user("monitor");
        long before = probes();

        assertThat(monitor.cluster().health().problems()).isEmpty();

        await().until(() -> probes() - before >= root.cluster().regions().size());
    }

    private long probes() {
        return meters
                .find("flaredb.rpc.duration")
                .tag("grpc_method", "CheckWritable")
                .timers()
                .stream()
                .mapToLong(Timer::count)
                .sum();
    }

    @Test
    void keysOnBothSidesOfAHiddenBoundaryGetTheSameResponses() {
        assertThat(probe("other/ada@example.com/0")).isEqualTo(probe("other/ada@example.com/2"));
    }

    private List<Object> probe(String text) {
        ByteString key = copyFromUtf8(text);
        var placement = PlacementDriverGrpc.newBlockingStub(appToPd);
        var leaseKeys =
                LeaseKeysRequest.newBuilder()
                        .setContext(context(1))
                        .setLeaseId(ByteString.copyFrom(new byte[16]))
                        .setStartKey(key)
                        .setEndKey(copyFromUtf8("other/b"));
        return List.of(
                placement
                        .getRegion(GetRegionRequest.newBuilder().setKey(key).build())
                        .getRoute()
                        .getRegion(),
                placement
                        .scanRegions(
                                ScanRegionsRequest.newBuilder().setEndKey(key).setLimit(10).build())
                        .getRoutesCount(),
                FlareKvGrpc.newBlockingStub(appToStore).leaseKeys(leaseKeys.build()));
    }

    @Test
    void leasesAndSnapshotsReachHiddenRegions() {
        LeaseId lease = app.leases().grantUnmanaged(Duration.ofHours(1));
        Bytes hidden = utf8(ADA + "/leased");
        app.cas().put(utf8("app/leased"), utf8("1"), Expiry.lease(lease));
        root.cas().put(hidden, utf8("1"), Expiry.lease(lease));

        assertThat(app.leases().inspect(lease).orElseThrow().keys())
                .containsExactly(utf8("app/leased"));
        app.leases().revoke(lease);
        assertThat(root.cas().get(hidden)).isEmpty();

        try (var snapshot = app.snapshot(KeyRange.startingWith(hidden))) {
            snapshot.renew();
        }
        assertThatThrownBy(() -> app.cas().get(hidden)).isInstanceOf(AccessDeniedException.class);
    }

    @Test
    void emptySnapshotRangeIsReportedWithItsOwnBounds() {
        assertThatThrownBy(() -> app.snapshot(new KeyRange(utf8("z"), utf8("b"))))
                .hasMessageContaining("from \"z\" to \"b\" is empty");
    }

    @Test
    void forwardedDenialNamesOneStore() {
        var grant =
                LeaseGrantRequest.newBuilder()
                        .setIdPrefix(copyFromUtf8("zzzzzzzz"))
                        .setTtlMs(60_000)
                        .build();
        ByteString id =
                FlareKvGrpc.newBlockingStub(cluster.channel(storeAddress, "root"))
                        .leaseGrant(grant)
                        .getLeaseId();

        assertThatThrownBy(() -> app.leases().revoke(new LeaseId(Bytes.wrap(id.toByteArray()))))
                .message()
                .containsOnlyOnce("denied access");
    }

    @Test
    void leaseIdsOnBothSidesOfAHiddenBoundaryGetTheSameResponse() {
        var get =
                LeaseGetRequest.newBuilder()
                        .setContext(context(1))
                        .addLeaseIds(copyFromUtf8("app/customers/zz"));
        var kv = FlareKvGrpc.newBlockingStub(appToStore);

        assertThat(kv.leaseGet(get.clone().addLeaseIds(copyFromUtf8("other/aaaaaaaaaa")).build()))
                .isEqualTo(kv.leaseGet(get.addLeaseIds(copyFromUtf8("other/zzzzzzzzzz")).build()));
    }

    @Test
    void gapReportsAnExpiredSessionAsARegionDoes() {
        var id =
                RequestId.newBuilder()
                        .setClientId(1)
                        .setSessionStartMs(System.currentTimeMillis())
                        .setSequence(1)
                        .setLowestInFlight(1);
        var grant =
                LeaseGrantRequest.newBuilder()
                        .setContext(gap())
                        .setRequestId(id)
                        .setIdPrefix(copyFromUtf8("zzzzzzzz"));
        var kv = FlareKvGrpc.newBlockingStub(appToStore);
        assertThat(kv.leaseGrant(grant.setTtlMs(60_000).build()).hasLeaseId()).isTrue();

        assertThat(kv.leaseGrant(grant.setTtlMs(61_000).build()).getRegionError().getKindCase())
                .isEqualTo(RegionError.KindCase.SESSION_EXPIRED);
    }

    @Test
    void gapDoesNotResolveAWriteThatMaySpanItsRegions() {
        user("uploader", Permission.WRITE);
        var kv = FlareKvGrpc.newBlockingStub(cluster.channel(storeAddress, "uploader"));
        var id =
                RequestId.newBuilder()
                        .setClientId(2)
                        .setSessionStartMs(System.currentTimeMillis())
                        .setSequence(1)
                        .setLowestInFlight(1);
        var resolve =
                ResolveWriteRequest.newBuilder()
                        .setContext(gap())
                        .setRequestId(id)
                        .setKey(copyFromUtf8("app/a"));

        await().untilAsserted(() ->
                assertThatThrownBy(() -> kv.resolveWrite(resolve.build()))
                        .hasMessageContaining("may span regions"));
        assertThat(kv.resolveWrite(resolve.setAtomic(true).build()).hasNotApplied()).isTrue();
    }

    private RegionContext gap() {
        var request = GetRegionRequest.newBuilder().setKey(copyFromUtf8("z")).build();
        var route = PlacementDriverGrpc.newBlockingStub(appToPd).getRegion(request).getRoute();
        return RegionContext.newBuilder()
                .setRegionId(route.getRegion().getId())
                .setRegionEpoch(route.getRegion().getEpoch())
                .build();
    }

    @Test
    void cachedRoutesServeTheKeysOfALaterGrant() {
        List<Bytes> keys = List.of(utf8("other/ad/new"), utf8(ADA + "/new"), utf8(ADELE + "/new"));
        FlareDb promoted = user("promoted", Permission.READ);
        assertThatThrownBy(() -> promoted.raw().get(keys.get(1)))
                .isInstanceOf(AccessDeniedException.class);
        keys.forEach(key -> root.raw().put(key, utf8("1")));

        root.auth().grant("promoted", Permission.READ, utf8("other/"));

        assertThat(promoted.raw().scan(KeyRange.startingWith(utf8("other/")), 100))
                .extracting(entry -> entry.key())
                .containsAll(keys);
    }

    @Test
    void deniedRawBatchWritesNothing() {
        Bytes value = utf8("1");
        var permitted = Map.of(utf8("app/batch"), value, utf8("app/z/batch"), value);
        var denied = Map.of(utf8("app/batch"), value, utf8(GRACE), value);

        assertThatThrownBy(() -> app.raw().batchPut(denied))
                .isInstanceOf(AccessDeniedException.class);
        assertThat(root.raw().batchGet(denied.keySet())).isEmpty();

        app.raw().batchPut(permitted);
        assertThat(root.raw().batchGet(permitted.keySet())).isEqualTo(permitted);
    }

    @Test
    void deniedRangeDeleteDeletesNothing() {
        Bytes key = utf8("app/customers/a");
        KeyRange denied = new KeyRange(key, utf8("b"));
        app.raw().put(key, utf8("1"));
        app.cas().put(key, utf8("1"));

        assertThatThrownBy(() -> app.raw().deleteRange(denied))
                .isInstanceOf(AccessDeniedException.class);
        assertThatThrownBy(() -> app.cas().async().deleteRange(denied).join())
                .hasCauseInstanceOf(AccessDeniedException.class);
        assertThat(app.raw().get(key)).isPresent();
        assertThat(app.cas().get(key)).isPresent();

        app.raw().deleteRange(KeyRange.startingWith(utf8("app/customers/")));
        assertThat(app.raw().get(key)).isEmpty();
    }

    private static List<String> starts(FlareDb db) {
        return db.cluster().regions().stream()
                .map(region ->
                        new String(region.range().startInclusive().toByteArray(), ISO_8859_1))
                .toList();
    }

    private RegionContext context(int index) {
        RegionInfo region = root.cluster().regions().get(index);
        var context =
                RegionContext.newBuilder()
                        .setClusterId(root.cluster().clusterId())
                        .setRegionId(region.id());
        context.getRegionEpochBuilder()
                .setConfVersion(region.epoch().confVersion())
                .setVersion(region.epoch().version());
        return context.build();
    }

    /** Creates a user with permissions on the prefix app/. */
    private FlareDb user(String name, Permission... permissions) {
        root.auth().createRole(name);
        for (Permission permission : permissions) {
            root.auth().grant(name, permission, utf8("app/"));
        }
        root.auth().createUser(name, name);
        return cluster.connect(name);
    }
}
