package io.flaredb.etcd.service;

import static io.flaredb.etcd.EtcdRequests.delete;
import static io.flaredb.etcd.EtcdRequests.get;
import static io.flaredb.etcd.EtcdRequests.put;
import static io.flaredb.etcd.EtcdRequests.range;
import static io.flaredb.etcd.TestCaller.AUTH_FAILED;
import static io.flaredb.etcd.TestCaller.DENIED;
import static io.flaredb.etcd.TestCaller.INVALID_TOKEN;
import static io.flaredb.etcd.TestCaller.NO_USER;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.common.util.concurrent.Futures;
import io.flaredb.client.FlareDb;
import io.flaredb.etcd.EtcdServer;
import io.flaredb.etcd.TestCaller;
import io.flaredb.etcd.TestKeySpace;
import io.flaredb.etcd.proto.AuthGrpc;
import io.flaredb.etcd.proto.AuthRoleAddRequest;
import io.flaredb.etcd.proto.AuthRoleDeleteRequest;
import io.flaredb.etcd.proto.AuthRoleGetRequest;
import io.flaredb.etcd.proto.AuthRoleListRequest;
import io.flaredb.etcd.proto.AuthStatusRequest;
import io.flaredb.etcd.proto.AuthUserAddRequest;
import io.flaredb.etcd.proto.AuthUserChangePasswordRequest;
import io.flaredb.etcd.proto.AuthUserDeleteRequest;
import io.flaredb.etcd.proto.AuthUserGetRequest;
import io.flaredb.etcd.proto.AuthUserListRequest;
import io.flaredb.etcd.proto.CompactionRequest;
import io.flaredb.etcd.proto.DefragmentRequest;
import io.flaredb.etcd.proto.HashKVRequest;
import io.flaredb.etcd.proto.LeaseGrantRequest;
import io.flaredb.etcd.proto.LeaseGrpc;
import io.flaredb.etcd.proto.LeaseKeepAliveRequest;
import io.flaredb.etcd.proto.LeaseLeasesRequest;
import io.flaredb.etcd.proto.LeaseRevokeRequest;
import io.flaredb.etcd.proto.LeaseTimeToLiveRequest;
import io.flaredb.etcd.proto.Permission;
import io.flaredb.etcd.proto.RequestOp;
import io.flaredb.etcd.proto.SnapshotRequest;
import io.flaredb.etcd.proto.TxnRequest;
import io.flaredb.etcd.proto.WatchResponse;
import io.flaredb.net.HostAndPort;
import io.flaredb.server.InitialRegions;
import io.flaredb.server.StoreOptions;
import io.flaredb.server.StoreServer;
import io.flaredb.storage.StorageOptions;
import io.grpc.ManagedChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.stream.IntStream;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.bouncycastle.crypto.generators.OpenBSDBCrypt;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Tests etcd's users without TLS. Each test has its own key space. Changes go through the store
 * with the replica, and are observed through one that has none.
 */
@Timeout(120)
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@SuppressWarnings("NullAway.Init")
class EtcdAuthTest {
    private static final HostAndPort ANY_PORT = new HostAndPort("127.0.0.1", 0);

    private final List<EtcdServer> ports = new ArrayList<>();
    private final List<ManagedChannel> channels = new ArrayList<>();
    private TestKeySpace cluster;
    private StoreServer forwardingStore;
    private int keySpaces;
    private TestCaller local;
    private TestCaller remote;

    @BeforeAll
    void start(@TempDir Path directory) {
        cluster = new TestKeySpace(directory.resolve("first"));
        try (FlareDb admin = cluster.connectNative()) {
            admin.cluster().pauseScheduler("balance-replicas");
        }
        forwardingStore =
                StoreServer.start(
                        directory.resolve("second"),
                        ANY_PORT,
                        List.of(cluster.cluster().address()),
                        StoreOptions.defaults()
                                .withStorage(new StorageOptions(8 << 20, 1 << 20, 1 << 20))
                                .withInitialRegions(new InitialRegions(1, List.of())),
                        _ -> {});
    }

    @BeforeEach
    void createKeySpace() {
        String name = "space-" + keySpaces++;
        local = serve(cluster.cluster().store(), name);
        remote = serve(forwardingStore, name);
    }

    private TestCaller serve(StoreServer store, String name) {
        ports.add(EtcdServer.start(store, name, ANY_PORT));
        channels.add(TestKeySpace.connect(ports.getLast().address()));
        return new TestCaller(channels.getLast());
    }

    @AfterEach
    void closePorts() {
        channels.forEach(ManagedChannel::shutdownNow);
        ports.forEach(EtcdServer::close);
        channels.clear();
        ports.clear();
    }

    @AfterAll
    void stop() {
        forwardingStore.close();
        cluster.close();
    }

    /** Returns root on the store with the replica. */
    private TestCaller enableWithApp() {
        local.addUser("root");
        local.addOwnerOfPrefix("app");
        local.enableAuth();
        return local.as("root");
    }

    @Test
    void enablingTakesEffectOnAnotherNodeAtOnce() {
        remote.put("before");
        enableWithApp();

        assertThatThrownBy(() -> remote.put("after")).hasMessage(NO_USER);
        assertThatThrownBy(() -> remote.withToken("guess").put("after")).hasMessage(INVALID_TOKEN);
        assertThatThrownBy(() -> remote.logIn("app", "wrong")).hasMessage(AUTH_FAILED);
        assertThatThrownBy(() -> remote.logIn("unknown")).hasMessage(AUTH_FAILED);
        assertThat(remote.auth().authStatus(AuthStatusRequest.getDefaultInstance()).getEnabled())
                .isTrue();
    }

    @Test
    void hashedPasswordBecomesThePassword() {
        TestCaller root = enableWithApp();
        String hash = base64(OpenBSDBCrypt.generate("secret".toCharArray(), new byte[16], 4));

        root.auth()
                .userAdd(
                        AuthUserAddRequest.newBuilder()
                                .setName("new")
                                .setHashedPassword(hash)
                                .build());
        root.auth()
                .userChangePassword(
                        AuthUserChangePasswordRequest.newBuilder()
                                .setName("app")
                                .setHashedPassword(hash)
                                .build());

        for (String user : List.of("new", "app")) {
            assertThatThrownBy(() -> local.logIn(user, "")).hasMessage(AUTH_FAILED);
            assertThat(local.logIn(user, "secret")).isNotEmpty();
        }
    }

    @Test
    void rejectsAMalformedOrTooExpensiveHash() {
        local.addUser("app");
        for (String hash : List.of("*", base64("secret"), base64("$2a$16$" + ".".repeat(53)))) {
            var addition = AuthUserAddRequest.newBuilder().setName("new").setHashedPassword(hash);
            var change =
                    AuthUserChangePasswordRequest.newBuilder()
                            .setName("app")
                            .setHashedPassword(hash);

            assertThatThrownBy(() -> local.auth().userAdd(addition.build()))
                    .hasMessageContaining("hashedPassword");
            assertThatThrownBy(() -> local.auth().userChangePassword(change.build()))
                    .hasMessageContaining("hashedPassword");
        }
    }

    private static String base64(String text) {
        return Base64.getEncoder().encodeToString(text.getBytes(StandardCharsets.UTF_8));
    }

    @Test
    void nodeWithAnOutdatedPolicyServesNoRead() {
        remote.put("secret");
        enableWithApp();

        assertThatThrownBy(() -> remote.kv().range(get("secret").setSerializable(true).build()))
                .hasMessage(NO_USER);
    }

    @Test
    void nodeWithAnOutdatedPolicySendsNoSnapshot() {
        enableWithApp();

        assertThatThrownBy(() ->
                        remote.maintenance().snapshot(SnapshotRequest.getDefaultInstance()).next())
                .hasMessage(NO_USER);
    }

    @Test
    void tokenAndGrantWorkOnAnotherNodeAtOnce() {
        TestCaller root = enableWithApp();
        TestCaller app = remote.withToken(local.logIn("app"));

        app.put("app/a");
        assertThatThrownBy(() -> app.put("more")).hasMessage(DENIED);
        root.grant("app", Permission.Type.WRITE, "more", "");
        app.put("more");
        assertThatThrownBy(() -> app.kv().range(get("more").build())).hasMessage(DENIED);
    }

    @Test
    void withdrawnAccessEndsOnAnotherNodeAtOnce() {
        TestCaller root = enableWithApp();
        TestCaller app = remote.as("app");

        root.grant("app", Permission.Type.READ, "app/", "app0");
        assertThatThrownBy(() -> app.put("app/a")).hasMessage(DENIED);
        root.revokeRole("app", "app");
        assertThatThrownBy(() -> app.kv().range(get("app/a").build())).hasMessage(DENIED);
        root.grantRole("app", "root");
        app.put("anything");
        root.changePassword("app", "new");
        assertThatThrownBy(() -> app.put("anything")).hasMessage(INVALID_TOKEN);
        assertThatThrownBy(() -> remote.logIn("app")).hasMessage(AUTH_FAILED);
        remote.withToken(remote.logIn("app", "new")).put("anything");
    }

    @Test
    void tokenDoesNotSurviveItsUserOrTheDisablingOfAuthentication() {
        TestCaller root = enableWithApp();
        TestCaller app = remote.as("app");

        root.auth().userDelete(AuthUserDeleteRequest.newBuilder().setName("app").build());
        root.auth().roleDelete(AuthRoleDeleteRequest.newBuilder().setRole("app").build());
        root.addOwnerOfPrefix("app");
        assertThatThrownBy(() -> app.put("app/a")).hasMessage(INVALID_TOKEN);

        root.disableAuth();
        app.put("anything");
        assertThatThrownBy(() -> remote.logIn("app"))
                .hasMessageContaining("authentication is not enabled");
        local.enableAuth();
        assertThatThrownBy(() -> root.put("anything")).hasMessage(INVALID_TOKEN);
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void settingTheCurrentPasswordEndsTokensExceptForRenewals(boolean isHashed) throws Exception {
        TestCaller root = enableWithApp();
        var change = AuthUserChangePasswordRequest.newBuilder().setName("app");
        if (isHashed) {
            change.setHashedPassword(
                    base64(OpenBSDBCrypt.generate("secret".toCharArray(), new byte[16], 4)));
        } else {
            change.setPassword("secret");
        }
        root.auth().userChangePassword(change.build());
        String token = remote.logIn("app", "secret");
        TestCaller app = remote.withToken(token);
        long lease = app.leaseWithKey("app/a");
        var open = app.keepAlive(lease);
        open.renew();

        root.auth().userChangePassword(change.build());

        assertOnlyRenews(app, lease);
        open.renew();
        TestCaller restarted = serve(forwardingStore, "space-" + (keySpaces - 1));
        assertOnlyRenews(restarted.withToken(token), lease);
        remote.withToken(remote.logIn("app", "secret")).put("app/b");

        root.changePassword("app", "different");

        assertThatThrownBy(open::renew).hasMessage(INVALID_TOKEN);
        root.changePassword("app", "secret");
        assertThatThrownBy(app.keepAlive(lease)::renew).hasMessage(INVALID_TOKEN);
    }

    @Test
    void tokenOfAnEarlierPasswordRenewsNothingOnAPortThatFirstSeesItLater() {
        TestCaller root = enableWithApp();
        String token = local.logIn("app");
        long lease = local.withToken(token).leaseWithKey("app/a");
        root.changePassword("app", "new");
        remote.logIn("app", "new"); // the port loads the new policy
        TestCaller app = remote.withToken(token);

        assertThatThrownBy(() -> app.keepAlive(lease).renew()).hasMessage(INVALID_TOKEN);
        root.changePassword("app", "new");
        assertThatThrownBy(() -> app.keepAlive(lease).renew()).hasMessage(INVALID_TOKEN);
    }

    @Test
    void nodeWithAnOutdatedPolicyRestoresThePreviousPassword() {
        TestCaller root = enableWithApp();
        TestCaller remoteRoot = remote.as("root");
        root.changePassword("app", "new");

        remoteRoot.changePassword("app", "app-password");

        local.as("app").put("app/a");
    }

    @Test
    void tooLongPasswordIsRejectedAlthoughItStartsWithTheCurrentOne() {
        TestCaller root = enableWithApp();
        root.changePassword("app", "p".repeat(72));

        assertThatThrownBy(() -> root.changePassword("app", "p".repeat(73)))
                .hasMessageContaining("exceeds 72 bytes");
    }

    @Test
    void tokenOnlyRenewsLeasesAfterAuthenticationIsDisabledAndEnabled() throws Exception {
        TestCaller root = enableWithApp();
        long foreign = root.leaseWithKey("foreign");
        TestCaller app = remote.as("app");
        long lease = app.leaseWithKey("app/a");
        var open = app.keepAlive(lease);
        open.renew();

        root.disableAuth();
        open.renew();
        local.enableAuth();

        open.renew();
        assertOnlyRenews(app, lease);
        assertThatThrownBy(app.keepAlive(foreign)::renew).hasMessage(DENIED);
    }

    private static void assertOnlyRenews(TestCaller app, long lease) throws Exception {
        app.keepAlive(lease).renew();
        List<ThrowingCallable> others =
                List.of(
                        () -> app.put("app/a"),
                        () -> app.kv().range(get("app/a").build()),
                        () -> app.leaseWithKey("app/b"),
                        () -> app.leases().leaseLeases(LeaseLeasesRequest.getDefaultInstance()),
                        () ->
                                app.leases()
                                        .leaseRevoke(
                                                LeaseRevokeRequest.newBuilder()
                                                        .setID(lease)
                                                        .build()));
        others.forEach(call -> assertThatThrownBy(call).hasMessage(INVALID_TOKEN));
        assertThat(app.watch("app/a").read().getCancelReason()).endsWith("invalid auth token");
    }

    @ParameterizedTest
    @ValueSource(strings = {"password", "user", "role"})
    void withdrawalStopsTheRenewalsOfAnEndedToken(String withdrawn) throws Exception {
        TestCaller root = enableWithApp();
        TestCaller app = remote.as("app");
        var renewals = app.keepAlive(app.leaseWithKey("app/a"));
        root.disableAuth();
        local.enableAuth();
        root = local.as("root");
        renewals.renew();

        switch (withdrawn) {
            case "password" -> root.changePassword("app", "new");
            case "role" -> root.revokeRole("app", "app");
            default ->
                    root.auth()
                            .userDelete(AuthUserDeleteRequest.newBuilder().setName("app").build());
        }

        assertThatThrownBy(renewals::renew)
                .hasMessage(withdrawn.equals("role") ? DENIED : INVALID_TOKEN);
    }

    @Test
    void tokenIsInvalidInAnotherKeySpaceWithTheSameUsers() {
        enableWithApp();
        String token = local.logIn("root");
        createKeySpace();
        enableWithApp();

        assertThatThrownBy(() -> local.withToken(token).put("a")).hasMessage(INVALID_TOKEN);
    }

    @Test
    void rangeMaySpanThePermissionsOfSeveralRoles() {
        TestCaller root = enableWithApp();
        root.addUser("next");
        root.grant("next", Permission.Type.READ, "app0", "b");
        root.grantRole("app", "next");
        var kv = remote.as("app").kv();

        kv.range(range("app/", "b").build());
        assertThatThrownBy(() -> kv.range(range("app/", "b0").build())).hasMessage(DENIED);
        assertThatThrownBy(() -> kv.range(range("app/", "\0").build())).hasMessage(DENIED);
        assertThatThrownBy(() -> kv.deleteRange(delete("app/", "b").build())).hasMessage(DENIED);
    }

    @Test
    void onlyRootAdministers() {
        TestCaller root = enableWithApp();
        root.grant("app", Permission.Type.READWRITE, "\0", "\0");
        TestCaller app = remote.as("app");
        List<ThrowingCallable> calls =
                List.of(
                        app::disableAuth,
                        () -> app.addUser("other"),
                        () -> app.grantRole("app", "root"),
                        () -> app.changePassword("app", "new"),
                        () -> app.auth().userList(AuthUserListRequest.getDefaultInstance()),
                        () -> app.auth().roleList(AuthRoleListRequest.getDefaultInstance()),
                        () ->
                                app.auth()
                                        .userGet(
                                                AuthUserGetRequest.newBuilder()
                                                        .setName("root")
                                                        .build()),
                        () ->
                                app.auth()
                                        .roleGet(
                                                AuthRoleGetRequest.newBuilder()
                                                        .setRole("root")
                                                        .build()),
                        () ->
                                app.kv()
                                        .compact(
                                                CompactionRequest.newBuilder()
                                                        .setRevision(1)
                                                        .build()),
                        () -> app.maintenance().hashKV(HashKVRequest.getDefaultInstance()),
                        () -> app.maintenance().defragment(DefragmentRequest.getDefaultInstance()),
                        () ->
                                app.maintenance()
                                        .snapshot(SnapshotRequest.getDefaultInstance())
                                        .next());

        calls.forEach(call -> assertThatThrownBy(call).hasMessage(DENIED));
        assertThat(
                        app.auth()
                                .userGet(AuthUserGetRequest.newBuilder().setName("app").build())
                                .getRolesList())
                .containsExactly("app");
        assertThat(
                        app.auth()
                                .roleGet(AuthRoleGetRequest.newBuilder().setRole("app").build())
                                .getPermCount())
                .isEqualTo(2);
    }

    @Test
    void grantAppliesToTheKeysOfALeaseOnAnotherNodeAtOnce() {
        TestCaller root = enableWithApp();
        root.leases().leaseGrant(LeaseGrantRequest.newBuilder().setID(1).setTTL(600).build());
        root.kv().put(put("more", "").setLease(1).build());
        TestCaller app = remote.as("app");

        root.grant("app", Permission.Type.WRITE, "more", "");

        app.leases().leaseRevoke(LeaseRevokeRequest.newBuilder().setID(1).build());
    }

    @Test
    void leasesBeforeADeniedOneAreRenewed() throws Exception {
        TestCaller root = enableWithApp();
        for (long id = 1; id <= 2; id++) {
            root.leases().leaseGrant(LeaseGrantRequest.newBuilder().setID(id).setTTL(600).build());
        }
        root.kv().put(put("foreign", "").setLease(2).build());
        var renewals = LeaseGrpc.newBlockingV2Stub(remote.as("app").channel()).leaseKeepAlive();

        for (long id : new long[] {1, 1, 1, 1, 2}) {
            renewals.write(LeaseKeepAliveRequest.newBuilder().setID(id).build());
        }

        for (int i = 0; i < 4; i++) {
            assertThat(renewals.read().getTTL()).isEqualTo(600);
        }
        assertThatThrownBy(renewals::read).hasMessage(DENIED);
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 20})
    void leaseNeedsThePermissionForAllItsKeys(int furtherGrants) throws Exception {
        TestCaller root = enableWithApp();
        for (int i = 0; i < furtherGrants; i++) {
            root.grant("app", Permission.Type.READWRITE, "b" + i, "");
        }
        TestCaller app = remote.as("app");
        long lease =
                root.leases()
                        .leaseGrant(LeaseGrantRequest.newBuilder().setTTL(600).build())
                        .getID();
        var attach = put("app/a", "").setLease(lease).build();
        var nested =
                RequestOp.newBuilder()
                        .setRequestTxn(
                                TxnRequest.newBuilder()
                                        .addFailure(RequestOp.newBuilder().setRequestPut(attach)));
        var revoke = LeaseRevokeRequest.newBuilder().setID(lease).build();
        var inspect = LeaseTimeToLiveRequest.newBuilder().setID(lease);
        app.kv().put(attach);

        for (String foreign : List.of("a", "app0", "z")) {
            root.kv().put(put(foreign, "").setLease(lease).build());
            var renewals = LeaseGrpc.newBlockingV2Stub(app.channel()).leaseKeepAlive();
            renewals.write(LeaseKeepAliveRequest.newBuilder().setID(lease).build());
            List<ThrowingCallable> calls =
                    List.of(
                            renewals::read,
                            () -> app.kv().put(attach),
                            () -> app.kv().txn(TxnRequest.newBuilder().addSuccess(nested).build()),
                            () -> app.leases().leaseRevoke(revoke),
                            () -> app.leases().leaseTimeToLive(inspect.setKeys(true).build()),
                            () ->
                                    app.leases()
                                            .leaseLeases(LeaseLeasesRequest.getDefaultInstance()));

            calls.forEach(call -> assertThatThrownBy(call).hasMessage(DENIED));
            assertThat(app.leases().leaseTimeToLive(inspect.setKeys(false).build()).getTTL())
                    .isPositive();
            root.kv().deleteRange(delete(foreign, "").build());
        }
        app.leases().leaseRevoke(revoke);
    }

    @Test
    void watcherReceivesNoEventAfterItsRoleIsRevoked() throws Exception {
        TestCaller root = enableWithApp();
        TestCaller app = remote.as("app");
        String denied = "rpc error: code = PermissionDenied desc = etcdserver: permission denied";
        assertThat(app.watch("other").read().getCancelReason()).isEqualTo(denied);
        var watch = app.watch("app/a");
        assertThat(watch.read().getCanceled()).isFalse();

        root.revokeRole("app", "app");
        root.put("app/a");

        assertThat(watch.read().getCancelReason()).isEqualTo(denied);
    }

    @Test
    void watchMustResumeWithANewTokenAfterEnablingOrAPasswordChange() throws Exception {
        var anonymous = remote.watch("app/a");
        anonymous.read();
        TestCaller root = enableWithApp();
        root.put("app/a");
        assertThatThrownBy(anonymous::read)
                .hasMessage("UNAVAILABLE: etcdserver: user name is empty");
        assertThat(remote.watch("app/a").read().getCancelReason())
                .isEqualTo(
                        "rpc error: code = InvalidArgument desc = etcdserver: user name is empty");
        var watch = remote.as("app").watch("app/a");
        watch.read();

        root.changePassword("app", "new");
        root.put("app/a");

        assertThatThrownBy(watch::read).hasMessage("UNAVAILABLE: etcdserver: invalid auth token");
    }

    @Test
    void watcherThatWasIdleDuringACompactionLearnsWhereToResumeWithANewToken() throws Exception {
        TestCaller root = enableWithApp();
        TestCaller app = remote.as("app");
        var watch = app.watch("app/a");
        watch.read();
        var other = app.watch("app/b");
        other.read();
        root.put("elsewhere");
        long compacted = root.put("app/b").getHeader().getRevision();
        other.read(); // the node has read the history that is compacted next
        root.kv().compact(CompactionRequest.newBuilder().setRevision(compacted).build());

        root.changePassword("app", "new");
        root.put("app/a");
        root.put("app/b");

        WatchResponse progress = watch.read();
        assertThat(progress.getEventsList()).isEmpty();
        assertThat(progress.getHeader().getRevision()).isEqualTo(compacted);
        for (var each : List.of(watch, other)) {
            assertThatThrownBy(each::read)
                    .hasMessage("UNAVAILABLE: etcdserver: invalid auth token");
        }
    }

    @Test
    void concurrentWithdrawalsAllSucceed() {
        TestCaller root = enableWithApp();
        List<String> roles = IntStream.range(0, 40).mapToObj(i -> "role-" + i).toList();
        roles.forEach(
                role -> root.auth().roleAdd(AuthRoleAddRequest.newBuilder().setName(role).build()));
        var auth = AuthGrpc.newFutureStub(remote.as("root").channel());

        var deletions =
                roles.stream()
                        .map(role ->
                                auth.roleDelete(
                                        AuthRoleDeleteRequest.newBuilder().setRole(role).build()))
                        .toList();

        deletions.forEach(Futures::getUnchecked);
        assertThat(root.auth().roleList(AuthRoleListRequest.getDefaultInstance()).getRolesList())
                .containsExactly("app", "root");
    }

    @Test
    void fullPolicyRejectsAdditionsButNotWithdrawals() {
        TestCaller root = enableWithApp();
        root.grant("app", Permission.Type.READ, "a".repeat(1 << 20), "");

        assertThatThrownBy(() -> root.grant("app", Permission.Type.READ, "b".repeat(1 << 20), ""))
                .hasMessageStartingWith(
                        "RESOURCE_EXHAUSTED: flaredb: the users and roles would have");
        assertThatThrownBy(() ->
                        root.auth()
                                .userAdd(
                                        AuthUserAddRequest.newBuilder()
                                                .setName("n".repeat(513))
                                                .build()))
                .hasMessageContaining("the name has 513 bytes; the maximum is 512");
        root.revokeRole("app", "app");
    }

    @Test
    void rolesAreListedInTheOrderOfTheirUtf8Bytes() {
        for (String role : List.of("😀", "b", "\uFFFD", "a")) {
            local.auth().roleAdd(AuthRoleAddRequest.newBuilder().setName(role).build());
        }

        assertThat(local.auth().roleList(AuthRoleListRequest.getDefaultInstance()).getRolesList())
                .containsExactly("a", "b", "\uFFFD", "😀");
    }

    @Test
    void nameMayHaveAnyCharacters() {
        TestCaller root = enableWithApp();
        root.addOwnerOfPrefix("é .1.2.+%");

        remote.as("é .1.2.+%").put("é .1.2.+%/a");
    }
}
