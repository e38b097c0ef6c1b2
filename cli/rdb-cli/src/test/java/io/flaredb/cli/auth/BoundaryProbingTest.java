package io.flaredb.cli.auth;

import static com.google.protobuf.ByteString.copyFromUtf8;
import static io.flaredb.bytes.Bytes.utf8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Named.named;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.client.Expiry;
import io.flaredb.client.FlareDb;
import io.flaredb.client.LeaseEndedException;
import io.flaredb.client.admin.Cluster;
import io.flaredb.client.admin.RegionInfo;
import io.flaredb.client.auth.Permission;
import io.flaredb.client.lease.LeaseId;
import io.flaredb.proto.kv.CasPutRequest;
import io.flaredb.proto.kv.DeleteRangeRequest;
import io.flaredb.proto.kv.FlareKvGrpc;
import io.flaredb.proto.kv.FlareKvInternalGrpc;
import io.flaredb.proto.kv.FlareLockGrpc;
import io.flaredb.proto.kv.LeaseGetRequest;
import io.flaredb.proto.kv.LeaseGrantRequest;
import io.flaredb.proto.kv.LeaseKeepAliveRequest;
import io.flaredb.proto.kv.LeaseKeysRequest;
import io.flaredb.proto.kv.LeaseReleaseRequest;
import io.flaredb.proto.kv.LeaseRevokeRequest;
import io.flaredb.proto.kv.LeaseStatus;
import io.flaredb.proto.kv.LockHandle;
import io.flaredb.proto.kv.RawScanRequest;
import io.flaredb.proto.kv.RequestId;
import io.flaredb.proto.kv.ResolveWriteRequest;
import io.flaredb.proto.kv.SnapshotOpenRequest;
import io.flaredb.proto.kv.SnapshotUpdateRequest;
import io.flaredb.server.StoreServer;
import io.grpc.ManagedChannel;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.Timer;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Named;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/**
 * A user sends the same request for a key on each side of a hidden boundary, and must see no
 * difference. Each of the two regions is on its own store.
 */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
class BoundaryProbingTest {
    private static final String BOUNDARY = "ada@example.com/invoice/1";
    private static final ByteString BELOW = copyFromUtf8("ada@aaaaaaaaaaaa");
    private static final ByteString ABOVE = copyFromUtf8("ada@zzzzzzzzzzzz");
    private static final ByteString FIRST_ID = ByteString.copyFrom(new byte[16]);
    private static final long HOUR_MS = Duration.ofHours(1).toMillis();

    private final MeterRegistry leftMeters = new SimpleMeterRegistry();
    private final MeterRegistry rightMeters = new SimpleMeterRegistry();
    private SecuredStores cluster;
    private StoreServer left;
    private FlareDb root;
    private FlareKvGrpc.FlareKvBlockingStub kv;
    private FlareKvGrpc.FlareKvBlockingStub rootKv;
    private FlareLockGrpc.FlareLockBlockingStub locks;
    private long sessions;

    @BeforeAll
    void start(@TempDir Path directory) {
        cluster = new SecuredStores(directory);
        left = cluster.addStore("left", leftMeters);
        root = cluster.connect("root");
        root.auth().createRole("user");
        root.auth().grant("user", Permission.ADMIN, utf8("a/"));
        root.auth().createUser("user", "user");
        Cluster admin = root.cluster();
        admin.schedulers().forEach(each -> admin.pauseScheduler(each.name()));
        long region = admin.splitRegion(utf8(BOUNDARY));
        long right = cluster.addStore("right", rightMeters).node().identity().storeId();
        admin.addPeer(region, right);
        admin.transferLeader(region, right);
        admin.removePeer(region, left.node().identity().storeId());
        ManagedChannel channel = cluster.channel(left.address(), "user");
        kv = FlareKvGrpc.newBlockingStub(channel);
        locks = FlareLockGrpc.newBlockingStub(channel);
        rootKv = FlareKvGrpc.newBlockingStub(cluster.channel(left.address(), "root"));
    }

    @AfterAll
    void stop() throws Exception {
        cluster.close();
    }

    Stream<Named<Function<ByteString, Object>>> requests() {
        return Stream.of(
                named("grant", id -> grant(kv, id, newSession()).size()),
                named(
                        "get",
                        id -> kv.leaseGet(LeaseGetRequest.newBuilder().addLeaseIds(id).build())),
                named(
                        "renew",
                        id ->
                                kv.leaseKeepAlive(
                                        LeaseKeepAliveRequest.newBuilder()
                                                .addLeaseIds(id)
                                                .build())),
                named("revoke", id -> revoke(id, newSession())),
                named("resolve a grant", id -> resolve(id.substring(0, 8), newSession())),
                named("resolve a revocation", id -> resolve(id, newSession())),
                named("attach", this::attach),
                named(
                        "list keys",
                        key ->
                                kv.leaseKeys(
                                        LeaseKeysRequest.newBuilder()
                                                .setLeaseId(FIRST_ID)
                                                .setStartKey(key)
                                                .setEndKey(after(key))
                                                .build())),
                named(
                        "release keys",
                        key ->
                                FlareKvInternalGrpc.newBlockingStub(kv.getChannel())
                                        .leaseRelease(
                                                LeaseReleaseRequest.newBuilder()
                                                        .setLeaseId(FIRST_ID)
                                                        .setStartKey(key)
                                                        .setEndKey(after(key))
                                                        .build())),
                named(
                        "release a lock by name",
                        name ->
                                locks.release(
                                        LockHandle.newBuilder()
                                                .setName(name)
                                                .setLeaseId(FIRST_ID)
                                                .build())),
                named(
                        "release a lock by lease",
                        id ->
                                locks.release(
                                        LockHandle.newBuilder()
                                                .setName(copyFromUtf8("a/lock"))
                                                .setLeaseId(id)
                                                .build())),
                named("use a snapshot", this::useSnapshot),
                named(
                        "scan an empty range",
                        key ->
                                kv.rawScan(
                                        RawScanRequest.newBuilder()
                                                .setStartKey(key)
                                                .setEndKey(copyFromUtf8("a"))
                                                .setLimit(1)
                                                .build())),
                named(
                        "delete an empty range",
                        key ->
                                kv.rawDeleteRange(
                                        DeleteRangeRequest.newBuilder()
                                                .setStartKey(key)
                                                .setEndKey(copyFromUtf8("a"))
                                                .build())));
    }

    /** Every user can read the metrics, and a remote region responds later than a local one. */
    @ParameterizedTest
    @MethodSource("requests")
    void storesDoTheSameWorkOnBothSides(Function<ByteString, Object> request) {
        await().atMost(Duration.ofSeconds(20))
                .untilAsserted(() ->
                        assertThat(observe(request, BELOW)).isEqualTo(observe(request, ABOVE)));
    }

    @Test
    void usedRequestIdHasTheSameEffectOnBothSides() {
        List<Function<ByteString, Object>> probes =
                List.of(
                        id ->
                                reuse(
                                        session -> revoke(FIRST_ID, session),
                                        session -> revoke(id, session)),
                        id ->
                                reuse(
                                        session -> grant(kv, FIRST_ID, session),
                                        session -> grant(kv, id, session).size()),
                        id ->
                                reuse(
                                        session -> revoke(FIRST_ID, session),
                                        session -> resolve(id, session)),
                        id ->
                                reuse(
                                        session -> grant(kv, FIRST_ID, session),
                                        session -> resolve(id.substring(0, 8), session)));

        assertThat(probes)
                .allSatisfy(probe -> assertThat(probe.apply(BELOW)).isEqualTo(probe.apply(ABOVE)));
    }

    @Test
    void grantsOnBothSidesCountInOneRegion() {
        ByteString first = grant(kv, BELOW, newSession());
        ByteString second = grant(kv, ABOVE, newSession());

        assertThat(second.asReadOnlyByteBuffer().getLong(8))
                .isEqualTo(first.asReadOnlyByteBuffer().getLong(8) + 1);
    }

    @Test
    void commitOfAKeyThatTheUserMayNotWriteIsNotResolved() {
        var resolve =
                ResolveWriteRequest.newBuilder()
                        .setRequestId(newSession())
                        .setKey(BELOW)
                        .setCommit(true)
                        .build();

        assertThatThrownBy(() -> kv.resolveWrite(resolve))
                .hasMessageStartingWith("PERMISSION_DENIED");
    }

    @Test
    void grantWithAChosenPrefixIsRetriedAndResolved() {
        RequestId session = newSession();
        ByteString lease = grant(kv, BELOW, session);
        var resolve =
                ResolveWriteRequest.newBuilder()
                        .setRequestId(session)
                        .setKey(BELOW.substring(0, 8))
                        .setLease(true)
                        .build();

        assertThat(grant(kv, BELOW, session)).isEqualTo(lease);
        assertThat(kv.resolveWrite(resolve).getLeaseGrant().getLeaseId()).isEqualTo(lease);
        RequestId revocation = newSession();
        assertThat(revoke(lease, revocation)).isEqualTo(revoke(lease, revocation));
    }

    /** An attempt from before an upgrade has also kept its prefix. */
    @Test
    void retriesKeepTheirResultsAfterThePermissionsHaveChanged() {
        root.auth().createRole("reader");
        root.auth().grant("reader", Permission.READ, Bytes.EMPTY);
        root.auth().createUser("changing", "reader");
        var stub = FlareKvGrpc.newBlockingStub(cluster.channel(left.address(), "changing"));
        RequestId asReader = newSession();
        RequestId asOther = newSession();

        ByteString lease = grant(stub, BELOW, asReader);
        root.auth().revokeRole("changing", "reader");
        assertThat(grant(stub, BELOW, asReader)).isEqualTo(lease);
        ByteString moved = grant(stub, BELOW, asOther);
        root.auth().grantRole("changing", "reader");
        var resolve =
                ResolveWriteRequest.newBuilder()
                        .setRequestId(asOther)
                        .setKey(BELOW.substring(0, 8))
                        .setLease(true)
                        .build();
        assertThat(stub.resolveWrite(resolve).getLeaseGrant().getLeaseId()).isEqualTo(moved);
        assertThatThrownBy(() -> grant(stub, BELOW, asOther)).hasMessageStartingWith("ABORTED");

        assertThat(root.leases().list("changing", null, 10)).hasSize(2);

        root.auth().revokeRole("changing", "reader");
        var revoke = LeaseRevokeRequest.newBuilder().setRequestId(newSession()).setLeaseId(lease);
        assertThat(stub.leaseRevoke(revoke.build()).hasLeaseEnded()).isFalse();
        assertThat(stub.leaseRevoke(revoke.build()).hasLeaseEnded()).as("a retry").isFalse();
        assertThat(stub.leaseRevoke(revoke.setRequestId(newSession()).build()).hasLeaseEnded())
                .isTrue();
    }

    @Test
    void grantWithinARouteIsAlignedToo() {
        RegionInfo first = root.cluster().regions().getFirst();
        var request =
                LeaseGrantRequest.newBuilder()
                        .setIdPrefix(copyFromUtf8("AAAAAAAA"))
                        .setTtlMs(HOUR_MS);
        request.getContextBuilder()
                .setRegionId(first.id())
                .getRegionEpochBuilder()
                .setConfVersion(first.epoch().confVersion())
                .setVersion(first.epoch().version());

        assertThat(kv.leaseGrant(request.build()).getLeaseId().substring(0, 4))
                .isEqualTo(ByteString.fromHex("41feed41"));
    }

    @Test
    void grantFollowsSplitsAndMergesThatTheStoreHasNotCached() {
        Cluster admin = root.cluster();
        ByteString id = copyFromUtf8("0aaaaaaaaaaaaaaa");
        long first = admin.regions().getFirst().id();
        grant(kv, id, newSession());

        long second = admin.splitRegion(utf8("0m"));
        assertThat(grant(kv, id, newSession())).hasSize(16);
        admin.mergeRegions(first, second);
        assertThat(grant(kv, id, newSession())).hasSize(16);
    }

    @Test
    void grantWithoutAPrefixLandsWhereChosenOnesDo() {
        var request = LeaseGrantRequest.newBuilder().setTtlMs(HOUR_MS).setRequestId(newSession());

        assertThat(kv.leaseGrant(request.build()).getLeaseId().substring(1, 3))
                .isEqualTo(grant(kv, BELOW, newSession()).substring(1, 3));
    }

    @Test
    void administratorKeepsItsPrefix() {
        assertThat(grant(rootKv, BELOW, newSession()).substring(0, 8))
                .isEqualTo(BELOW.substring(0, 8));
    }

    /** The leases of an earlier release have such IDs. */
    @Test
    void leasesWithAnyPrefixRemainUsable() {
        root.auth().createRole("former-reader");
        root.auth().grant("former-reader", Permission.READ, Bytes.EMPTY);
        root.auth().createUser("former-reader", "former-reader", "user");
        var stub = FlareKvGrpc.newBlockingStub(cluster.channel(left.address(), "former-reader"));
        List<LeaseId> ids =
                Stream.of(BELOW, ABOVE)
                        .map(prefix ->
                                new LeaseId(
                                        Bytes.wrap(
                                                grant(stub, prefix, newSession()).toByteArray())))
                        .toList();
        root.auth().deleteRole("former-reader");
        FlareDb db = cluster.connect("former-reader");
        Bytes key = utf8("a/leased");

        for (LeaseId id : ids) {
            assertThat(id.bytes().startsWith(utf8("ada@"))).isTrue();
            db.cas().put(key, key, Expiry.lease(id));
            assertThat(db.leases().renew(id)).isEqualTo(Duration.ofHours(1));
            assertThat(db.leases().inspect(id).orElseThrow().keys()).containsExactly(key);
            db.leases().revoke(id);
            assertThat(db.cas().get(key)).isEmpty();
            assertThatThrownBy(() -> db.leases().renew(id)).isInstanceOf(LeaseEndedException.class);
            assertThatThrownBy(() -> db.leases().revoke(id))
                    .isInstanceOf(LeaseEndedException.class);
        }
    }

    @Test
    void snapshotHasALeaseWithAnyPrefixThatHasSinceEnded() {
        root.auth().createRole("all");
        root.auth().grant("all", Permission.READ, Bytes.EMPTY);
        root.auth().grantRole("user", "all");
        ByteString id = grant(kv, ABOVE, newSession());
        root.auth().deleteRole("all");

        try (var snapshot = root.snapshot()) {
            revoke(id, newSession());
            var get = LeaseGetRequest.newBuilder().addLeaseIds(id);
            get.getContextBuilder().setSnapshotTimestamp(snapshot.timestamp());

            assertThat(kv.leaseGet(get.build()).getLeases(0).getTtlMs()).isEqualTo(HOUR_MS);
        }
    }

    @Test
    void leaseOfAnotherUserAmongTheDecoysIsNotDenied() {
        ByteString start = copyFromUtf8("1\0\0\0\0\0\0\0");
        root.cluster().splitRegion(utf8("1"));
        root.cluster().splitRegion(utf8("1m"));
        byte[] lease = grant(rootKv, start, newSession()).toByteArray();
        lease[lease.length - 1]--;
        root.cluster().splitRegion(Bytes.wrap(lease)); // the region's first decoy is then the lease
        var get = LeaseGetRequest.newBuilder().addLeaseIds(copyFromUtf8("1z00000000000000"));

        kv.leaseGet(get.build()); // refreshes the routes
        assertThat(kv.leaseGet(get.build()).getLeasesList())
                .containsOnly(LeaseStatus.getDefaultInstance());
    }

    /** Returns the response, and the requests that each store has executed for it. */
    private List<Object> observe(Function<ByteString, Object> request, ByteString key) {
        Map<String, Long> before = executed();
        Object response = request.apply(key);
        Map<String, Long> added = executed();
        before.forEach((name, count) -> added.merge(name, -count, Long::sum));
        added.values().removeIf(count -> count == 0);
        return List.of(response, added);
    }

    private Map<String, Long> executed() {
        Map<String, Long> counts = new TreeMap<>();
        Map.of("left", leftMeters, "right", rightMeters)
                .forEach((store, registry) -> {
                    for (Timer timer : registry.find("flaredb.request.duration").timers()) {
                        counts.merge(
                                store + " " + timer.getId().getTag("operation"),
                                timer.count(),
                                Long::sum);
                    }
                });
        return counts;
    }

    private Object reuse(Function<RequestId, Object> first, Function<RequestId, Object> second) {
        RequestId session = newSession();
        var _ = first.apply(session);
        return resultOrCode(() -> second.apply(session));
    }

    private static Object resultOrCode(Supplier<Object> call) {
        try {
            return call.get();
        } catch (StatusRuntimeException e) {
            return Status.fromThrowable(e).getCode();
        }
    }

    private RequestId newSession() {
        return RequestId.newBuilder()
                .setClientId(++sessions)
                .setSessionStartMs(System.currentTimeMillis())
                .setSequence(1)
                .setLowestInFlight(1)
                .build();
    }

    private static ByteString grant(
            FlareKvGrpc.FlareKvBlockingStub stub, ByteString id, RequestId session) {
        var request =
                LeaseGrantRequest.newBuilder()
                        .setRequestId(session)
                        .setIdPrefix(id.substring(0, 8))
                        .setTtlMs(HOUR_MS);
        return stub.leaseGrant(request.build()).getLeaseId();
    }

    private Object revoke(ByteString id, RequestId session) {
        return kv.leaseRevoke(
                LeaseRevokeRequest.newBuilder().setRequestId(session).setLeaseId(id).build());
    }

    private Object resolve(ByteString key, RequestId session) {
        var request =
                ResolveWriteRequest.newBuilder().setRequestId(session).setKey(key).setLease(true);
        return kv.resolveWrite(request.build()).getOutcomeCase();
    }

    private Object attach(ByteString id) {
        var put = CasPutRequest.newBuilder().setKey(copyFromUtf8("a/key"));
        put.getExpiryBuilder().setLeaseId(id);
        return kv.casPut(put.build());
    }

    private Object useSnapshot(ByteString key) {
        long handle = ++sessions;
        var open =
                SnapshotOpenRequest.newBuilder()
                        .setHandleId(handle)
                        .setLifetimeMs(HOUR_MS)
                        .setStartKey(key)
                        .setEndKey(after(key));
        var update =
                SnapshotUpdateRequest.newBuilder()
                        .setHandleId(handle)
                        .setTimestamp(kv.snapshotOpen(open.build()).getTimestamp())
                        .setStartKey(key)
                        .setEndKey(after(key))
                        .build();
        return List.of(kv.snapshotRenew(update), kv.snapshotRelease(update));
    }

    private static ByteString after(ByteString key) {
        return key.concat(copyFromUtf8("z"));
    }
}
