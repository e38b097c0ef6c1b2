package io.flaredb.etcd.service;

import static com.google.protobuf.ByteString.copyFromUtf8;
import static io.flaredb.etcd.EtcdRequests.delete;
import static io.flaredb.etcd.EtcdRequests.get;
import static io.flaredb.etcd.EtcdRequests.put;
import static io.flaredb.etcd.EtcdRequests.range;
import static io.flaredb.etcd.TestCaller.AUTH_FAILED;
import static io.flaredb.etcd.TestCaller.INVALID_TOKEN;
import static io.flaredb.etcd.TestCaller.NO_USER;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import com.google.common.collect.Iterators;
import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.auth.IssuedToken;
import io.flaredb.client.auth.Permission;
import io.flaredb.etcd.EtcdRequests;
import io.flaredb.etcd.EtcdServer;
import io.flaredb.etcd.EtcdServerOptions;
import io.flaredb.etcd.TestCaller;
import io.flaredb.etcd.TestKeySpace;
import io.flaredb.etcd.proto.AlarmRequest;
import io.flaredb.etcd.proto.AlarmType;
import io.flaredb.etcd.proto.AuthGrpc;
import io.flaredb.etcd.proto.AuthRoleDeleteRequest;
import io.flaredb.etcd.proto.AuthStatusRequest;
import io.flaredb.etcd.proto.AuthUserDeleteRequest;
import io.flaredb.etcd.proto.AuthenticateRequest;
import io.flaredb.etcd.proto.ClusterGrpc;
import io.flaredb.etcd.proto.CompactionRequest;
import io.flaredb.etcd.proto.Compare;
import io.flaredb.etcd.proto.HashKVRequest;
import io.flaredb.etcd.proto.KVGrpc;
import io.flaredb.etcd.proto.KeySpaceRequest;
import io.flaredb.etcd.proto.LeaseGrantRequest;
import io.flaredb.etcd.proto.LeaseGrpc;
import io.flaredb.etcd.proto.LeaseLeasesRequest;
import io.flaredb.etcd.proto.LeaseRevokeRequest;
import io.flaredb.etcd.proto.LeaseTimeToLiveRequest;
import io.flaredb.etcd.proto.LockGrpc;
import io.flaredb.etcd.proto.LockRequest;
import io.flaredb.etcd.proto.MaintenanceGrpc;
import io.flaredb.etcd.proto.MemberListRequest;
import io.flaredb.etcd.proto.MoveLeaderRequest;
import io.flaredb.etcd.proto.PutRequest;
import io.flaredb.etcd.proto.RequestOp;
import io.flaredb.etcd.proto.SnapshotRequest;
import io.flaredb.etcd.proto.StatusRequest;
import io.flaredb.etcd.proto.TxnRequest;
import io.flaredb.etcd.proto.UnlockRequest;
import io.flaredb.etcd.proto.WatchCreateRequest;
import io.flaredb.etcd.proto.WatchGrpc;
import io.flaredb.etcd.proto.WatchRequest;
import io.flaredb.etcd.proto.WatchResponse;
import io.flaredb.etcd.request.EtcdRequestLimits;
import io.flaredb.net.HostAndPort;
import io.flaredb.net.tls.TlsFiles;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.auth.AuditLog;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.rpc.memory.MemoryBudget;
import io.flaredb.server.InitialRegions;
import io.flaredb.server.StoreOptions;
import io.flaredb.server.StoreServer;
import io.flaredb.server.admission.ReadLimits;
import io.flaredb.server.request.RequestContext;
import io.flaredb.storage.StorageOptions;
import io.flaredb.testcerts.TestCertificates;
import io.grpc.Channel;
import io.grpc.ChannelCredentials;
import io.grpc.ClientInterceptors;
import io.grpc.Grpc;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.stub.MetadataUtils;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse;
import java.net.http.HttpResponse.BodyHandlers;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.logging.Logger;
import java.util.stream.Stream;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests a cluster with TLS. Its second store has no replica, so it forwards every request. */
@Timeout(120)
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@SuppressWarnings("NullAway.Init")
class EtcdAccessTest {
    private static final String LOG_IN_AGAIN = "UNAVAILABLE: etcdserver: invalid auth token";

    private final List<ManagedChannel> channels = new ArrayList<>();
    private final SimpleMeterRegistry metrics = new SimpleMeterRegistry();
    private TestCertificates ca;
    private TestKeySpace space;
    private StoreServer forwardingStore;
    private EtcdServer forwarding;
    private FlareDb admin;
    private TestCertificates ownCa;

    @BeforeAll
    void start(@TempDir Path directory) {
        ca = new TestCertificates(directory);
        ownCa = new TestCertificates(directory.resolve("own"));
        space =
                new TestKeySpace(
                        directory.resolve("first"), newEnvironment().withMeterRegistry(metrics));
        admin =
                FlareDb.connect(
                        space.cluster().address().toString(),
                        FlareDbOptions.defaults()
                                .withTimeout(Duration.ofMinutes(1))
                                .withCredentials(ca.client("root").channelCredentials()));
        admin.cluster().pauseScheduler("balance-replicas");
        admin.auth().createRole("app");
        admin.auth().grant("app", Permission.READ, Bytes.utf8("app/"));
        admin.auth().grant("app", Permission.WRITE, Bytes.utf8("app/"));
        admin.auth().grant("app", Permission.WRITE, Bytes.utf8("inbox/"));
        admin.auth().createUser("alice", "app");
        admin.auth().createUser("bob", "app");
        HostAndPort anyPort = new HostAndPort("127.0.0.1", 0);
        forwardingStore =
                StoreServer.start(
                        directory.resolve("second"),
                        anyPort,
                        List.of(space.cluster().address()),
                        StoreOptions.defaults()
                                .withEnvironment(newEnvironment())
                                .withStorage(new StorageOptions(8 << 20, 1 << 20, 1 << 20))
                                .withInitialRegions(new InitialRegions(1, List.of())),
                        _ -> {});
        forwarding = EtcdServer.start(forwardingStore, EtcdServer.DEFAULT_NAME, anyPort);
    }

    private ServerEnvironment newEnvironment() {
        return ServerEnvironment.DEFAULT.withCredentials(
                ca.node().serverCredentials(), ca.node().channelCredentials());
    }

    @AfterAll
    void stop() {
        channels.forEach(ManagedChannel::shutdownNow);
        admin.close();
        forwarding.close();
        forwardingStore.close();
        space.close();
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void rolesLimitEveryPartOfARequest(boolean forwarded) {
        Channel alice = connect(forwarded, ca.client("alice").channelCredentials());
        var kv = KVGrpc.newBlockingStub(alice);
        var allowed = RequestOp.newBuilder().setRequestPut(put("app/a", "1"));
        var forbidden = RequestOp.newBuilder().setRequestRange(get("other"));

        kv.txn(TxnRequest.newBuilder().addSuccess(allowed).build());
        kv.put(put("inbox/a", "1").build());
        assertThat(kv.range(range("app/", "app0").build()).getCount()).isPositive();

        assertDenied(() -> kv.put(put("other", "1").build()));
        assertDenied(() -> kv.range(range("app/", "b").build()));
        assertDenied(() -> kv.deleteRange(delete("app/", "\0").build()));
        assertDenied(() -> kv.put(put("inbox/a", "2").setPrevKv(true).build()));
        assertDenied(() -> kv.deleteRange(delete("inbox/a", "").setPrevKv(true).build()));
        assertDenied(() ->
                kv.txn(TxnRequest.newBuilder().addSuccess(allowed).addFailure(forbidden).build()));
        assertDenied(() ->
                kv.txn(
                        TxnRequest.newBuilder()
                                .addCompare(Compare.newBuilder().setKey(copyFromUtf8("inbox/a")))
                                .build()));
        var nested =
                RequestOp.newBuilder().setRequestTxn(TxnRequest.newBuilder().addFailure(forbidden));
        assertDenied(() -> kv.txn(TxnRequest.newBuilder().addSuccess(nested).build()));
        assertDenied(() -> kv.compact(CompactionRequest.newBuilder().setRevision(1).build()));

        var maintenance = MaintenanceGrpc.newBlockingStub(alice);
        assertThat(maintenance.status(StatusRequest.getDefaultInstance()).getLeader())
                .isEqualTo(space.cluster().store().node().identity().storeId());
        assertDenied(() -> maintenance.hashKV(HashKVRequest.getDefaultInstance()));
        assertDenied(() ->
                maintenance.alarm(
                        AlarmRequest.newBuilder()
                                .setAction(AlarmRequest.AlarmAction.ACTIVATE)
                                .setAlarm(AlarmType.NOSPACE)
                                .build()));
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void leaseBelongsToItsUser(boolean forwarded) {
        var alice =
                LeaseGrpc.newBlockingStub(
                        connect(forwarded, ca.client("alice").channelCredentials()));
        var bob =
                LeaseGrpc.newBlockingStub(
                        connect(forwarded, ca.client("bob").channelCredentials()));
        long id = alice.leaseGrant(LeaseGrantRequest.newBuilder().setTTL(600).build()).getID();
        var revoke = LeaseRevokeRequest.newBuilder().setID(id).build();

        assertDenied(() -> bob.leaseRevoke(revoke));
        assertDenied(() ->
                bob.leaseTimeToLive(
                        LeaseTimeToLiveRequest.newBuilder().setID(id).setKeys(true).build()));
        assertThat(bob.leaseLeases(LeaseLeasesRequest.getDefaultInstance()).getLeasesList())
                .isEmpty();
        alice.leaseRevoke(revoke);
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void leaseListsOnlyTheKeysThatTheCallerMayRead(boolean forwarded) {
        var alice = connect(forwarded, ca.client("alice").channelCredentials());
        var root = connect(forwarded, ca.client("root").channelCredentials());
        var leases = LeaseGrpc.newBlockingStub(alice);
        long id = leases.leaseGrant(LeaseGrantRequest.newBuilder().setTTL(600).build()).getID();
        for (String key : List.of("app/leased", "inbox/leased", "other/leased")) {
            var put = PutRequest.newBuilder().setKey(copyFromUtf8(key)).setLease(id);
            KVGrpc.newBlockingStub(root).put(put.build());
        }
        var request = LeaseTimeToLiveRequest.newBuilder().setID(id).setKeys(true).build();

        assertThat(leases.leaseTimeToLive(request).getKeysList())
                .containsExactly(copyFromUtf8("app/leased"));
        assertThat(LeaseGrpc.newBlockingStub(root).leaseTimeToLive(request).getKeysList())
                .hasSize(3);
        leases.leaseRevoke(LeaseRevokeRequest.newBuilder().setID(id).build());
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aSnapshotNeedsTheReadPermissionOnAllKeysAndIsAudited(boolean forwarded) {
        String user = "backup-" + forwarded;
        admin.auth().createRole(user);
        admin.auth().grant(user, Permission.READ, Bytes.EMPTY);
        admin.auth().createUser(user, user);
        var backup =
                MaintenanceGrpc.newBlockingStub(
                        connect(forwarded, ca.client(user).channelCredentials()));
        var alice =
                MaintenanceGrpc.newBlockingStub(
                        connect(forwarded, ca.client("alice").channelCredentials()));
        List<String> entries = new CopyOnWriteArrayList<>();
        Logger audit = Logger.getLogger(AuditLog.LOGGER);
        audit.setFilter(entry -> entries.add(entry.getMessage()));
        try {
            assertDenied(() -> alice.snapshot(SnapshotRequest.getDefaultInstance()).next());
            assertThat(
                            Iterators.getLast(backup.snapshot(SnapshotRequest.getDefaultInstance()))
                                    .getBlob())
                    .hasSize(32);
        } finally {
            audit.setFilter(null);
        }

        assertThat(entries)
                .filteredOn(each -> each.contains("operation=EtcdSnapshot"))
                .filteredOn(each -> !each.contains("user=anonymous")) // from other test classes
                .map(each -> each.replaceAll(".*event=(\\w+) user=(\\S+) .*", "$1 $2"))
                .containsExactly("denied alice", "admin_started " + user, "admin_finished " + user);
    }

    @Test
    void moveLeaderNeedsAnAdministratorAndIsAudited() {
        var request =
                MoveLeaderRequest.newBuilder()
                        .setTargetID(space.cluster().store().node().identity().storeId())
                        .build();
        admin.auth().createUser("mover", "app"); // the log limits the denials of each user
        var user =
                MaintenanceGrpc.newBlockingStub(
                        connect(false, ca.client("mover").channelCredentials()));
        var root =
                MaintenanceGrpc.newBlockingStub(
                        connect(false, ca.client("root").channelCredentials()));
        List<String> entries = new CopyOnWriteArrayList<>();
        Logger audit = Logger.getLogger(AuditLog.LOGGER);
        audit.setFilter(entry -> entries.add(entry.getMessage()));
        try {
            assertDenied(() -> user.moveLeader(request));
            root.moveLeader(request);
        } finally {
            audit.setFilter(null);
        }

        assertThat(entries)
                .filteredOn(each -> each.contains("operation=EtcdMoveLeader"))
                .map(each -> each.replaceAll(".*event=(\\w+) user=(\\S+) .*", "$1 $2"))
                .containsExactly("denied mover", "admin_started root", "admin_finished root");
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void auditsDenialsUnderTheNameOfTheEtcdMethod(boolean forwarded) {
        String user = "audited-" + forwarded;
        admin.auth().createUser(user);
        var channel = connect(forwarded, ca.client(user).channelCredentials());
        var leases = LeaseGrpc.newBlockingStub(channel);
        long id =
                LeaseGrpc.newBlockingStub(connect(false, ca.client("root").channelCredentials()))
                        .leaseGrant(LeaseGrantRequest.newBuilder().setTTL(600).build())
                        .getID();
        List<String> entries = new CopyOnWriteArrayList<>();
        Logger audit = Logger.getLogger(AuditLog.LOGGER);
        audit.setFilter(entry -> entries.add(entry.getMessage()));
        try {
            assertDenied(() -> KVGrpc.newBlockingStub(channel).range(get("a").build()));
            assertDenied(
                    () -> leases.leaseRevoke(LeaseRevokeRequest.newBuilder().setID(id).build()));
            assertDenied(() ->
                    leases.leaseTimeToLive(
                            LeaseTimeToLiveRequest.newBuilder().setID(id).setKeys(true).build()));
            assertThatThrownBy(() ->
                            LockGrpc.newBlockingStub(channel)
                                    .unlock(
                                            UnlockRequest.newBuilder()
                                                    .setKey(copyFromUtf8("a"))
                                                    .build()))
                    .hasMessageContaining("permission denied");
        } finally {
            audit.setFilter(null);
        }

        assertThat(entries)
                .filteredOn(each -> each.contains("event=denied user=" + user))
                .map(each -> each.replaceAll(".* operation=(\\w+) .*", "$1"))
                .containsExactly(
                        "EtcdRange", "EtcdLeaseRevoke", "EtcdLeaseTimeToLive", "EtcdUnlock");
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void expensiveReadsLeaveThreadsForAnotherUserAndEndWhenCancelled(boolean forwarded) {
        var root = connect(forwarded, ca.client("root").channelCredentials());
        var bob = KVGrpc.newBlockingStub(connect(forwarded, ca.client("bob").channelCredentials()));
        for (int i = 0; i < 8; i++) {
            var puts = TxnRequest.newBuilder();
            for (int j = 0; j < 64; j++) {
                puts.addSuccessBuilder()
                        .setRequestPut(put("slow/" + i + j + "k".repeat(16_000), ""));
            }
            KVGrpc.newBlockingStub(root).txn(puts.build());
        }
        var count =
                RequestOp.newBuilder()
                        .setRequestRange(range("slow/", "slow0").setMaxModRevision(1))
                        .build();
        var slow = TxnRequest.newBuilder().addAllSuccess(Collections.nCopies(128, count)).build();
        var stub = KVGrpc.newFutureStub(root).withDeadlineAfter(1, TimeUnit.MINUTES);
        var reads =
                Stream.generate(() -> stub.txn(slow))
                        .limit(ReadLimits.DEFAULT.threads() * 2L)
                        .toList();
        var expensive = metrics.get("flaredb.reads.expensive").gauge();
        await().atMost(Duration.ofMinutes(1))
                .until(() -> expensive.value() > ReadLimits.DEFAULT.threads());

        bob.withDeadlineAfter(1, TimeUnit.MINUTES).range(range("app/", "app0").build());
        assertThat(reads).anyMatch(read -> !read.isDone());
        reads.forEach(read -> read.cancel(true));

        await().atMost(Duration.ofSeconds(30)).until(() -> expensive.value() == 0);
    }

    @Test
    void keyPageCountsNoKeysAndNeedsPermissionForItsRange() {
        var bob = KVGrpc.newBlockingStub(connect(true, ca.client("bob").channelCredentials()));
        List.of("1", "2", "3").forEach(name -> bob.put(put("app/page/" + name, "v").build()));
        var client =
                new KeySpaceClient(
                        forwardingStore.node(),
                        EtcdServer.namespaceOf(EtcdServer.DEFAULT_NAME),
                        EtcdRequestLimits.DEFAULT,
                        false);
        RequestContext asBob = () -> CallerIdentity.user("bob");
        var request = KeySpaceRequest.newBuilder();
        var page =
                request.getKeyPageBuilder()
                        .setKey(copyFromUtf8("app/page/"))
                        .setRangeEnd(copyFromUtf8("app/page0"))
                        .setLimit(2);

        var first = client.execute(request.build(), asBob).join().getRange();
        assertThat(first.getKvsList())
                .map(each -> each.getKey().toStringUtf8())
                .containsExactly("app/page/1", "app/page/2");
        assertThat(first.getCount()).isZero();

        page.setRangeEnd(copyFromUtf8("z"));
        assertThatThrownBy(client.execute(request.build(), asBob)::join)
                .hasMessageContaining("permission denied");
        page.setLimit(101);
        assertThatThrownBy(client.execute(request.build(), asBob)::join)
                .hasMessageContaining("limit is 101");
    }

    @Test
    void largeRangeIsForwardedInPagesWithTheCallersPermissions() {
        var bob =
                KVGrpc.newBlockingStub(connect(true, ca.client("bob").channelCredentials()))
                        .withMaxInboundMessageSize(Integer.MAX_VALUE);
        for (int i = 0; i < 5; i++) {
            bob.put(put("app/list/" + i, "v".repeat(1 << 20)).build());
        }
        var client =
                new KeySpaceClient(
                        forwardingStore.node(),
                        EtcdServer.namespaceOf(EtcdServer.DEFAULT_NAME),
                        EtcdRequestLimits.DEFAULT,
                        false);
        var forged = KeySpaceRequest.newBuilder();
        forged.getEntryPageBuilder()
                .getEntriesBuilder()
                .setRange(range("a", "z"))
                .setCount(1)
                .setRevision(2);

        assertThat(
                        bob.deleteRange(
                                        EtcdRequests.delete("app/list/", "app/list0")
                                                .setPrevKv(true)
                                                .build())
                                .getPrevKvsCount())
                .isEqualTo(5);
        assertThatThrownBy(client.execute(forged.build(), () -> CallerIdentity.user("bob"))::join)
                .hasMessageContaining("permission denied");
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void smallGetIsServedWhileUnsentResponsesFillTheBudget(boolean forwarded) {
        var kv = KVGrpc.newBlockingStub(connect(forwarded, ca.client("bob").channelCredentials()));
        kv.put(put("app/small", "v").build());
        var budget = space.cluster().store().responseBudget();

        // The excess of one user would not count against the others.
        var reserved = List.of(budget.newReservation("first"), budget.newReservation("second"));
        reserved.forEach(each -> each.add(1L << 40));
        try {
            assertThat(kv.range(get("app/small").build()).getKvsList()).hasSize(1);
        } finally {
            reserved.forEach(MemoryBudget.Reservation::close);
        }
    }

    @Test
    void authenticationHasTheCurrentRevisionAndTerm() {
        var kv = KVGrpc.newBlockingStub(connect(false, ca.client("alice").channelCredentials()));
        var written = kv.put(put("app/header", "1").build()).getHeader();

        var auth = AuthGrpc.newBlockingStub(connect(true, ca.anonymous()));
        var login = login("alice", admin.auth().createToken("alice").token());

        var header = RefreshedResponses.of(() -> auth.authenticate(login)).getHeader();

        assertThat(header).isEqualTo(written.toBuilder().setMemberId(header.getMemberId()).build());
    }

    @Test
    void tokenFromOneNodeWorksOnAnotherUntilItIsRevoked() {
        IssuedToken issued = admin.auth().createToken("alice");
        var auth = AuthGrpc.newBlockingStub(withToken(connect(false, ca.anonymous()), "outdated"));
        assertThatThrownBy(() -> auth.authenticate(login("bob", issued.token())))
                .hasMessage(AUTH_FAILED);
        assertThatThrownBy(() -> auth.authenticate(login("alice", "wrong")))
                .hasMessage(AUTH_FAILED);

        String token = auth.authenticate(login("alice", issued.token())).getToken();
        Channel alice = withToken(connect(true, ca.anonymous()), token);
        var kv = KVGrpc.newBlockingStub(alice);
        kv.put(put("app/token", "1").build());
        assertDenied(() -> kv.put(put("other", "1").build()));
        assertThat(
                        AuthGrpc.newBlockingStub(alice)
                                .authStatus(AuthStatusRequest.getDefaultInstance())
                                .getEnabled())
                .isFalse();

        admin.auth().revokeToken(issued.info().id());

        assertThatThrownBy(() -> kv.put(put("app/token", "2").build()))
                .hasMessage("UNAUTHENTICATED: etcdserver: invalid auth token");
        assertThatThrownBy(() -> auth.authenticate(login("alice", issued.token())))
                .hasMessage(AUTH_FAILED);
    }

    @Test
    void portWithTheNodesTlsNeverOpensToCallersWithoutCredentials() throws Exception {
        HostAndPort anyPort = new HostAndPort("127.0.0.1", 0);
        try (EtcdServer first = EtcdServer.start(space.cluster().store(), "users", anyPort);
                EtcdServer second = EtcdServer.start(forwardingStore, "users", anyPort)) {
            var root =
                    new TestCaller(
                            connect(first.address(), ca.client("root").channelCredentials()));
            var alice =
                    new TestCaller(
                            connect(second.address(), ca.client("alice").channelCredentials()));
            var stranger = new TestCaller(connect(second.address(), ca.anonymous()));
            assertThatThrownBy(() -> stranger.addUser("root")).hasMessage(NO_USER);
            assertDenied(() -> alice.addUser("root"));
            root.addUser("root");
            root.addOwnerOfPrefix("alice");
            assertThatThrownBy(() -> stranger.logIn("root"))
                    .hasMessageContaining("authentication is disabled");
            alice.put("app/a");

            root.enableAuth();

            assertDenied(() -> alice.put("app/a"));
            assertDenied(() -> alice.put("alice/a"));
            assertThatThrownBy(() -> stranger.put("alice/a")).hasMessage(NO_USER);
            root.put("anything");
            TestCaller user = stranger.as("alice");
            user.kv().put(put("alice/a", "v".repeat(100_000)).build());
            assertDenied(() -> user.put("app/a"));
            root.addOwnerOfPrefix("later");
            stranger.withToken(root.logIn("later"))
                    .kv()
                    .put(put("later/a", "v".repeat(100_000)).build());

            root.disableAuth();

            assertThatThrownBy(() -> user.put("alice/a")).hasMessage(INVALID_TOKEN);
            assertRejectsToken(user.watch("alice/a").read());
            assertThatThrownBy(() -> stranger.put("alice/a")).hasMessage(NO_USER);
            alice.put("app/a");
        }
    }

    /** The ways in which a token ends while its user can log in again. */
    enum TokenEnd {
        PASSWORD_SET,
        USER_RECREATED,
        AUTH_TOGGLED
    }

    @ParameterizedTest
    @EnumSource
    void endedTokenRejectsEachWatcherButNotItsStream(TokenEnd end) throws Exception {
        String name = "ended-" + end.ordinal();
        try (EtcdServer port =
                EtcdServer.start(space.cluster().store(), name, new HostAndPort("127.0.0.1", 0))) {
            var root =
                    new TestCaller(connect(port.address(), ca.client("root").channelCredentials()));
            var stranger = new TestCaller(connect(port.address(), ca.anonymous()));
            root.addUser("root");
            root.addOwnerOfPrefix("app");
            root.enableAuth();
            TestCaller app = stranger.as("app");
            var open = app.watch("app/a");
            open.read();

            switch (end) {
                case PASSWORD_SET -> root.changePassword("app", "app-password");
                case USER_RECREATED -> {
                    root.auth()
                            .userDelete(AuthUserDeleteRequest.newBuilder().setName("app").build());
                    root.auth()
                            .roleDelete(AuthRoleDeleteRequest.newBuilder().setRole("app").build());
                    root.addOwnerOfPrefix("app");
                }
                case AUTH_TOGGLED -> {
                    root.disableAuth();
                    root.enableAuth();
                }
            }
            root.put("app/a");

            assertThatThrownBy(open::read).hasMessage(LOG_IN_AGAIN);
            var resumed = app.watch("app/a");
            assertRejectsToken(resumed.read());
            resumed.write(
                    WatchRequest.newBuilder()
                            .setCreateRequest(WatchCreateRequest.getDefaultInstance())
                            .build());
            assertRejectsToken(resumed.read());
            assertThat(stranger.as("app").watch("app/a").read().getCanceled()).isFalse();
        }
    }

    @Test
    void userKeepsItsLeasesWhileAuthenticationIsDisabledAndAfterwards() throws Exception {
        try (EtcdServer port =
                EtcdServer.start(forwardingStore, "renewals", new HostAndPort("127.0.0.1", 0))) {
            var root =
                    new TestCaller(connect(port.address(), ca.client("root").channelCredentials()));
            var stranger = new TestCaller(connect(port.address(), ca.anonymous()));
            root.addUser("root");
            root.addOwnerOfPrefix("app");
            root.enableAuth();
            long foreign = root.leaseWithKey("foreign");
            String token = stranger.logIn("app");
            TestCaller app = stranger.withToken(token);
            TestCaller forger = stranger.withToken(token.replace("app.", "root."));
            long lease = app.leaseWithKey("app/a");
            var open = app.keepAlive(lease);
            open.renew();

            for (Runnable change : List.<Runnable>of(root::disableAuth, root::enableAuth)) {
                change.run();

                open.renew();
                app.keepAlive(lease).renew();
                assertDenied(app.keepAlive(foreign)::renew);
                assertThatThrownBy(forger.keepAlive(lease)::renew).hasMessage(INVALID_TOKEN);
                assertThatThrownBy(() -> app.put("app/a")).hasMessage(INVALID_TOKEN);
                assertRejectsToken(app.watch("app/a").read());
            }

            root.disableAuth();
            root.changePassword("app", "new");
            assertThatThrownBy(open::renew).hasMessage(INVALID_TOKEN);
            assertThatThrownBy(app.keepAlive(lease)::renew).hasMessage(INVALID_TOKEN);
        }
    }

    @Test
    void settingTheCurrentPasswordIsAudited() {
        try (EtcdServer port =
                EtcdServer.start(forwardingStore, "audit", new HostAndPort("127.0.0.1", 0))) {
            var root =
                    new TestCaller(connect(port.address(), ca.client("root").channelCredentials()));
            root.addUser("app");
            List<String> entries = new CopyOnWriteArrayList<>();
            Logger audit = Logger.getLogger(AuditLog.LOGGER);
            audit.setFilter(entry -> entries.add(entry.getMessage()));
            try {
                root.changePassword("app", "app-password");

                await().untilAsserted(() ->
                        assertThat(entries)
                                .anyMatch(each ->
                                        each.contains("key_space=audit")
                                                && each.contains("change_password")));
            } finally {
                audit.setFilter(null);
            }
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"enable", "password", "user", "role"})
    void openWatcherContinuesWhileAuthenticationIsDisabledUntilAChange(String change)
            throws Exception {
        try (EtcdServer port =
                EtcdServer.start(
                        forwardingStore, "disabled-" + change, new HostAndPort("127.0.0.1", 0))) {
            var root =
                    new TestCaller(connect(port.address(), ca.client("root").channelCredentials()));
            root.addUser("root");
            root.addOwnerOfPrefix("app");
            root.enableAuth();
            TestCaller app = new TestCaller(connect(port.address(), ca.anonymous())).as("app");
            var open = app.watch("app/a");
            open.read();

            root.disableAuth();
            root.put("app/a");

            assertThat(open.read().getEventsList()).hasSize(1);
            open.write(
                    WatchRequest.newBuilder()
                            .setCreateRequest(
                                    WatchCreateRequest.newBuilder().setKey(copyFromUtf8("app/b")))
                            .build());
            assertRejectsToken(open.read());

            switch (change) {
                case "enable" -> root.enableAuth();
                case "password" -> root.changePassword("app", "app-password");
                case "role" -> root.revokeRole("app", "app");
                default ->
                        root.auth()
                                .userDelete(
                                        AuthUserDeleteRequest.newBuilder().setName("app").build());
            }
            root.put("app/a");

            if (change.equals("role")) {
                assertThat(open.read().getCancelReason()).endsWith("permission denied");
            } else {
                assertThatThrownBy(open::read).hasMessage(LOG_IN_AGAIN);
            }
        }
    }

    @Test
    void rejectedWatchStreamsBeyondTheLimitEndWithARetryableStatus() throws Exception {
        try (EtcdServer port = serve(forwardingStore, null)) {
            var caller = new TestCaller(connect(port.address(), ca.anonymous())).withToken("old");
            for (int i = 0; i < 256; i++) {
                assertRejectsToken(caller.watch("app/a").read());
            }

            var excess = caller.watch("app/a");

            assertRejectsToken(excess.read());
            assertThatThrownBy(excess::read).hasMessage(LOG_IN_AGAIN);
        }
    }

    private static void assertRejectsToken(WatchResponse response) {
        assertThat(response.getCreated() && response.getCanceled()).isTrue();
        assertThat(response.getCancelReason())
                .isEqualTo(
                        "rpc error: code = Unauthenticated desc = etcdserver: invalid auth token");
    }

    @Test
    void commonNameIsTheUserOnAPortWithItsOwnCa() {
        HostAndPort anyPort = new HostAndPort("127.0.0.1", 0);
        try (EtcdServer port =
                EtcdServer.start(
                        forwardingStore,
                        "names",
                        anyPort,
                        new EtcdServerOptions(
                                ownCa.server("etcd").load(),
                                null,
                                EtcdRequestLimits.DEFAULT,
                                null))) {
            Function<String, TestCaller> named =
                    name ->
                            new TestCaller(
                                    connect(
                                            port.address(),
                                            ownCa.client(name).channelCredentials()));
            TestCaller installer = named.apply("installer");
            TestCaller app = named.apply("app");
            installer.addUser("root");
            installer.addOwnerOfPrefix("app");

            installer.enableAuth();

            app.put("app/a");
            assertDenied(() -> app.put("other"));
            assertDenied(() -> installer.put("app/a"));
            installer.maintenance().alarm(AlarmRequest.getDefaultInstance());
            assertThatThrownBy(() -> named.apply("").put("app/a")).hasMessage(NO_USER);
            assertThatThrownBy(() -> app.withToken("CN=root").put("app/a"))
                    .hasMessage(INVALID_TOKEN);
            app.as("root").put("other");
        }
    }

    @Test
    void callerWithoutAUserMayOnlyListTheMembers() {
        Channel anonymous = connect(true, ca.anonymous());
        Channel unknown = connect(true, ca.client("mallory").channelCredentials());

        assertThatThrownBy(() ->
                        MaintenanceGrpc.newBlockingStub(anonymous)
                                .status(StatusRequest.getDefaultInstance()))
                .hasMessage("INVALID_ARGUMENT: etcdserver: user name is empty");
        assertDenied(() -> KVGrpc.newBlockingStub(unknown).range(get("app/a").build()));
        for (Channel channel : List.of(anonymous, unknown)) {
            assertThat(
                            ClusterGrpc.newBlockingStub(channel)
                                    .memberList(MemberListRequest.getDefaultInstance())
                                    .getMembersList())
                    .flatMap(member -> member.getClientURLsList())
                    .containsExactly(
                            "https://" + space.address(), "https://" + forwarding.address());
        }
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void writerOfAllKeysMayCompact(boolean forwarded) {
        String user = "writer-" + forwarded;
        admin.auth().createRole(user);
        admin.auth().grant(user, Permission.WRITE, Bytes.EMPTY);
        admin.auth().createUser(user, user);
        var kv = KVGrpc.newBlockingStub(connect(forwarded, ca.client(user).channelCredentials()));
        long revision = kv.put(put("compacted", "").build()).getHeader().getRevision();

        kv.compact(CompactionRequest.newBuilder().setRevision(revision).build());
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void anyCertificateOfTheKeySpacesCaHasFullAccess(boolean forwarded) throws Exception {
        var alice =
                LeaseGrpc.newBlockingStub(connect(false, ca.client("alice").channelCredentials()));
        try (EtcdServer port =
                serveWithOwnCa(forwarded ? forwardingStore : space.cluster().store())) {
            for (String name : List.of("kube-apiserver-etcd-client", "bob", "node", "")) {
                Channel channel =
                        withToken(
                                connect(port.address(), ownCa.client(name).channelCredentials()),
                                "ignored");
                var kv = KVGrpc.newBlockingStub(channel);
                long lease =
                        alice.leaseGrant(LeaseGrantRequest.newBuilder().setTTL(600).build())
                                .getID();
                long revision =
                        kv.put(put("owned", name).setLease(lease).build())
                                .getHeader()
                                .getRevision();
                var watch = WatchGrpc.newBlockingV2Stub(channel).watch();
                watch.write(
                        WatchRequest.newBuilder()
                                .setCreateRequest(
                                        WatchCreateRequest.newBuilder()
                                                .setKey(copyFromUtf8("owned"))
                                                .setStartRevision(revision))
                                .build());
                assertThat(watch.read().getCanceled()).isFalse();
                assertThat(watch.read().getEventsCount()).isOne();
                watch.cancel("done", null);
                LockGrpc.newBlockingStub(channel)
                        .lock(
                                LockRequest.newBuilder()
                                        .setName(copyFromUtf8("lock"))
                                        .setLease(lease)
                                        .build());
                LeaseGrpc.newBlockingStub(channel)
                        .leaseRevoke(LeaseRevokeRequest.newBuilder().setID(lease).build());
                kv.compact(CompactionRequest.newBuilder().setRevision(revision).build());
                MaintenanceGrpc.newBlockingStub(channel)
                        .alarm(
                                AlarmRequest.newBuilder()
                                        .setAction(AlarmRequest.AlarmAction.DEACTIVATE)
                                        .setAlarm(AlarmType.NOSPACE)
                                        .build());
                assertThat(kv.range(get("owned").build()).getCount()).isZero();
                assertThat(
                                MaintenanceGrpc.newBlockingStub(channel)
                                        .snapshot(SnapshotRequest.getDefaultInstance()))
                        .toIterable()
                        .isNotEmpty();
            }
            try (HttpClient client =
                    HttpClient.newBuilder()
                            .sslContext(ownCa.client("script").load().sslContext())
                            .build()) {
                var request =
                        HttpRequest.newBuilder(
                                        URI.create("https://" + port.address() + "/v3/kv/put"))
                                .POST(BodyPublishers.ofString("{\"key\":\"eA==\"}"));
                assertThat(client.send(request.build(), BodyHandlers.ofString()).statusCode())
                        .isEqualTo(200);
                var scrape =
                        HttpRequest.newBuilder(
                                URI.create("https://" + port.address() + "/metrics"));
                assertThat(client.send(scrape.build(), BodyHandlers.ofString()).body())
                        .contains("etcd_server_has_leader");
            }
        }
    }

    @Test
    void certificatesOfAKeySpaceAndOfTheClusterAreNotInterchangeable() {
        var root = ca.client("root");
        var ownRoot = ownCa.client("root");
        try (EtcdServer port = serveWithOwnCa(forwardingStore)) {
            for (Channel channel :
                    List.of(
                            connect(port.address(), ownCa.anonymous()),
                            connect(
                                    port.address(),
                                    TlsFiles.load(ownCa.ca(), root.cert(), root.key())
                                            .channelCredentials()),
                            connect(
                                    true,
                                    TlsFiles.load(ca.ca(), ownRoot.cert(), ownRoot.key())
                                            .channelCredentials()),
                            connect(
                                    forwardingStore.address(),
                                    TlsFiles.load(ca.ca(), ownRoot.cert(), ownRoot.key())
                                            .channelCredentials()))) {
                assertThatThrownBy(() ->
                                ClusterGrpc.newBlockingStub(channel)
                                        .memberList(MemberListRequest.getDefaultInstance()))
                        .hasMessageStartingWith("UNAVAILABLE");
            }
        }
    }

    @Test
    void commonNameCannotClaimAKeySpace() {
        String owner =
                CallerIdentity.ownerOf(EtcdServer.namespaceOf(EtcdServer.DEFAULT_NAME)).name();
        var kv = KVGrpc.newBlockingStub(connect(false, ca.client(owner).channelCredentials()));

        assertDenied(() -> kv.range(get("a").build()));
    }

    @Test
    void storeConfinesAnOwnerToItsKeySpace() {
        var client =
                new KeySpaceClient(
                        forwardingStore.node(),
                        EtcdServer.namespaceOf(EtcdServer.DEFAULT_NAME),
                        EtcdRequestLimits.DEFAULT,
                        false);

        assertThatThrownBy(
                        client.state(() -> CallerIdentity.ownerOf(EtcdServer.namespaceOf("other")))
                                ::join)
                .hasMessageContaining("permission denied");
    }

    /** The client keeps trusting the server, so only the server can end the connection. */
    @Test
    void gatewayEndsTheForwardedWatchOfARemovedCa(@TempDir Path directory) throws Exception {
        TestCertificates clientCa = new TestCertificates(directory);
        var server = ownCa.server("etcd");
        var leaked = clientCa.client("any");
        TlsFiles files = TlsFiles.load(clientCa.ca(), server.cert(), server.key());
        try (EtcdServer port = serve(forwardingStore, files);
                HttpClient client =
                        HttpClient.newBuilder()
                                .sslContext(
                                        TlsFiles.load(ownCa.ca(), leaked.cert(), leaked.key())
                                                .sslContext())
                                .build()) {
            HttpRequest watch =
                    HttpRequest.newBuilder(URI.create("https://" + port.address() + "/v3/watch"))
                            .POST(
                                    BodyPublishers.ofString(
                                            "{\"create_request\":{\"key\":\"eA==\"}}"))
                            .build();
            var lines = client.send(watch, BodyHandlers.ofLines()).body().iterator();
            assertThat(lines.next()).contains("\"created\":true");
            var end =
                    CompletableFuture.runAsync(
                            () -> lines.forEachRemaining(_ -> {}), Thread.ofVirtual()::start);

            clientCa.addCa();
            clientCa.removeOldCas();

            await().atMost(Duration.ofSeconds(30)).until(end::isDone);
            assertThatThrownBy(() -> client.send(watch, BodyHandlers.ofLines()).body().close())
                    .isInstanceOf(IOException.class);
        }
    }

    private EtcdServer serveWithOwnCa(StoreServer store) {
        return serve(store, ownCa.server("etcd").load());
    }

    /** The store keeps advertising the URL of its first port. */
    private EtcdServer serve(StoreServer store, @Nullable TlsFiles files) {
        var urls = Map.copyOf(store.node().services().ownUrls());
        EtcdServer port =
                EtcdServer.start(
                        store,
                        EtcdServer.DEFAULT_NAME,
                        new HostAndPort("127.0.0.1", 0),
                        new EtcdServerOptions(files, null, EtcdRequestLimits.DEFAULT, null));
        urls.forEach(store.node().services()::publish);
        return port;
    }

    @Test
    void portRejectsPlaintextAndUntrustedCertificates() {
        assertThatThrownBy(() -> space.kv().range(get("app/a").build()))
                .hasMessageMatching("(?s)(UNAVAILABLE|INTERNAL).*");
        var foreign = ca.foreign().client("root");
        Channel channel =
                connect(
                        false,
                        TlsFiles.load(ca.ca(), foreign.cert(), foreign.key()).channelCredentials());
        assertThatThrownBy(() -> KVGrpc.newBlockingStub(channel).range(get("app/a").build()))
                .hasMessageMatching("(?s)(UNAVAILABLE.*|.*user name is empty)");
    }

    @Test
    void gatewayBuffersNoLargeRequestWithoutCredentials() throws Exception {
        String large = "{\"key\":\"YXBwL2o=\"}" + " ".repeat(5_000);
        try (HttpClient client =
                HttpClient.newBuilder().sslContext(TlsFiles.load(ca.ca()).sslContext()).build()) {
            assertThat(post(client, "auth/authenticate", large, "").body())
                    .contains("4096 bytes, the maximum without credentials");
            assertThat(post(client, "kv/put", large, "wrong").statusCode()).isEqualTo(401);
            String token = admin.auth().createToken("alice").token();
            assertThat(post(client, "kv/put", large, token).statusCode()).isEqualTo(200);
        }
    }

    @Test
    void gatewayIdentifiesCallersByCertificateOrToken() throws Exception {
        String token = admin.auth().createToken("alice").token();
        String own = "{\"key\":\"YXBwL2o=\"}";
        String foreign = "{\"key\":\"eA==\"}";
        try (HttpClient alice =
                        HttpClient.newBuilder()
                                .sslContext(ca.client("alice").load().sslContext())
                                .build();
                HttpClient anonymous =
                        HttpClient.newBuilder()
                                .sslContext(TlsFiles.load(ca.ca()).sslContext())
                                .build()) {
            assertThat(post(alice, "kv/put", own, "").statusCode()).isEqualTo(200);
            assertThat(post(alice, "kv/put", foreign, "").statusCode()).isEqualTo(403);
            assertThat(post(anonymous, "kv/put", own, "").body())
                    .contains("etcdserver: user name is empty");
            assertThat(post(anonymous, "lease/keepalive", "{}", "wrong").statusCode())
                    .isEqualTo(401);

            String login = "{\"name\":\"alice\",\"password\":\"%s\"}".formatted(token);
            assertThat(post(anonymous, "auth/authenticate", login, "").body())
                    .contains("\"token\":\"" + token);
            assertThat(post(anonymous, "kv/put", own, token).statusCode()).isEqualTo(200);
            assertThat(post(anonymous, "kv/range", foreign, "Bearer " + token).statusCode())
                    .isEqualTo(403);
        }
    }

    @Test
    void metricsNeedAUserOfTheCluster() throws Exception {
        var scrape =
                HttpRequest.newBuilder(URI.create("https://" + forwarding.address() + "/metrics"));
        try (HttpClient alice =
                        HttpClient.newBuilder()
                                .sslContext(ca.client("alice").load().sslContext())
                                .build();
                HttpClient anonymous =
                        HttpClient.newBuilder()
                                .sslContext(TlsFiles.load(ca.ca()).sslContext())
                                .build()) {
            assertThat(alice.send(scrape.build(), BodyHandlers.ofString()).body())
                    .contains("etcd_server_has_leader");
            assertThat(anonymous.send(scrape.build(), BodyHandlers.ofString()).statusCode())
                    .isEqualTo(401);
            scrape.setHeader("Authorization", "Bearer wrong");
            assertThat(anonymous.send(scrape.build(), BodyHandlers.ofString()).statusCode())
                    .isEqualTo(401);
            scrape.setHeader("Authorization", "Bearer " + admin.auth().createToken("bob").token());
            assertThat(anonymous.send(scrape.build(), BodyHandlers.ofString()).statusCode())
                    .isEqualTo(200);
        }
    }

    private HttpResponse<String> post(HttpClient client, String path, String body, String token)
            throws Exception {
        var request =
                HttpRequest.newBuilder(
                                URI.create("https://" + forwarding.address() + "/v3/" + path))
                        .POST(BodyPublishers.ofString(body));
        if (!token.isEmpty()) {
            request.header("Authorization", token);
        }
        return client.send(request.build(), BodyHandlers.ofString());
    }

    private Channel connect(boolean forwarded, ChannelCredentials credentials) {
        return connect(forwarded ? forwarding.address() : space.address(), credentials);
    }

    private Channel connect(HostAndPort address, ChannelCredentials credentials) {
        channels.add(Grpc.newChannelBuilder(address.toString(), credentials).build());
        return channels.getLast();
    }

    private static Channel withToken(Channel channel, String token) {
        Metadata headers = new Metadata();
        headers.put(Metadata.Key.of("token", Metadata.ASCII_STRING_MARSHALLER), token);
        return ClientInterceptors.intercept(
                channel, MetadataUtils.newAttachHeadersInterceptor(headers));
    }

    private static AuthenticateRequest login(String name, String password) {
        return AuthenticateRequest.newBuilder().setName(name).setPassword(password).build();
    }

    private static void assertDenied(ThrowingCallable call) {
        assertThatThrownBy(call).hasMessage("PERMISSION_DENIED: etcdserver: permission denied");
    }
}
