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
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.admin.RegionInfo;
import io.flaredb.client.auth.Permission;
import io.flaredb.client.lease.LeaseId;
import io.flaredb.net.HostAndPort;
import io.flaredb.pd.PdOptions;
import io.flaredb.pd.server.PlacementDriverServer;
import io.flaredb.proto.kv.FlareKvGrpc;
import io.flaredb.proto.kv.FlareWatchGrpc;
import io.flaredb.proto.kv.LeaseKeysRequest;
import io.flaredb.proto.kv.RawGetRequest;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.proto.kv.WatchRegionRequest;
import io.flaredb.proto.pd.GetActivityRequest;
import io.flaredb.proto.pd.GetConfigRequest;
import io.flaredb.proto.pd.GetRegionRequest;
import io.flaredb.proto.pd.PlacementDriverGrpc;
import io.flaredb.proto.pd.ScanRegionsRequest;
import io.flaredb.proto.region.CheckWritableRequest;
import io.flaredb.proto.region.FlareRegionGrpc;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.address.ServerAddress;
import io.flaredb.server.StoreOptions;
import io.flaredb.server.StoreServer;
import io.flaredb.testcerts.TestCertificates;
import io.flaredb.testcerts.TestCertificates.Identity;
import io.flaredb.testlog.PortAllocator;
import io.grpc.Grpc;
import io.grpc.ManagedChannel;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.Timer;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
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

    private final List<AutoCloseable> opened = new ArrayList<>();
    private final Queue<Throwable> fatal = new ConcurrentLinkedQueue<>();
    private final MeterRegistry meters = new SimpleMeterRegistry();
    private TestCertificates certificates;
    private PlacementDriverServer pd;
    private StoreServer store;
    private FlareDb root;
    private FlareDb app;
    private ManagedChannel appToPd;
    private ManagedChannel appToStore;

    @BeforeAll
    void start(@TempDir Path directory) {
        certificates = new TestCertificates(directory.resolve("certs"));
        Identity node = certificates.node();
        pd =
                open(
                        PlacementDriverServer.start(
                                HostAndPort.parse(PortAllocator.address()),
                                directory.resolve("pd"),
                                PdOptions.defaults().withEnvironment(environment(node)),
                                fatal::add));
        store =
                open(
                        StoreServer.listen(
                                directory.resolve("store"),
                                ServerAddress.of(HostAndPort.parse(PortAllocator.address())),
                                List.of(pd.address()),
                                StoreOptions.defaults()
                                        .withHeartbeatInterval(Duration.ofMillis(100))
                                        .withEnvironment(
                                                environment(node).withMeterRegistry(meters)),
                                List.of(),
                                fatal::add));
        store.join();
        root = connect("root");
        for (String key : List.of(OWN, ADA, ADELE, GRACE)) {
            root.cluster().splitRegion(utf8(key));
        }
        await().until(() -> root.cluster().regions().size() == 5);
        root.cluster().protectPrefix(utf8("other/tony@example.com/"));
        app = user("app", Permission.READ, Permission.WRITE);
        appToPd = channel(pd.address(), "app");
        appToStore = channel(store.address(), "app");
    }

    @AfterAll
    void stop() throws Exception {
        for (AutoCloseable each : opened.reversed()) {
            each.close();
        }
        assertThat(fatal).isEmpty();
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
                .allSatisfy(response -> assertThat(response.toString()).doesNotContain("@"));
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
                .allSatisfy(
                        error -> assertThat(error.toString()).contains(OWN).doesNotContain("@"));
    }

    @Test
    void userWhoMayOnlyWriteDoesSoWithoutSeeingABoundary() {
        FlareDb dropBox = user("drop-box", Permission.WRITE);
        Bytes left = utf8("app/customers/drop/1");
        Bytes right = utf8("app/customers/zzzz/1");
        Bytes value = utf8("1");
        ManagedChannel channel = channel(pd.address(), "drop-box");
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
        return connect(name);
    }

    private FlareDb connect(String user) {
        Identity identity = certificates.client(user);
        return open(
                FlareDb.connect(
                        pd.address().toString(),
                        FlareDbOptions.defaults()
                                .withTimeout(Duration.ofSeconds(30))
                                .withTls(identity.ca(), identity.cert(), identity.key())));
    }

    private ManagedChannel channel(HostAndPort address, String user) {
        ManagedChannel channel =
                Grpc.newChannelBuilder(
                                address.toString(), certificates.client(user).channelCredentials())
                        .build();
        opened.add(channel::shutdownNow);
        return channel;
    }

    private static ServerEnvironment environment(Identity node) {
        return ServerEnvironment.DEFAULT.withCredentials(
                node.serverCredentials(), node.channelCredentials());
    }

    private <T extends AutoCloseable> T open(T resource) {
        opened.add(resource);
        return resource;
    }
}
