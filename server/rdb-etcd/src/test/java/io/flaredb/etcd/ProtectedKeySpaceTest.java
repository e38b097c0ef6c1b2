package io.flaredb.etcd;

import static io.flaredb.etcd.EtcdRequests.get;
import static io.flaredb.etcd.EtcdRequests.put;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.internal.Namespace;
import io.flaredb.client.AccessDeniedException;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.auth.Permission;
import io.flaredb.client.internal.factory.ExtensionClient;
import io.flaredb.console.keys.ConsoleUser;
import io.flaredb.etcd.console.KeySpaceBrowser;
import io.flaredb.etcd.proto.Authorization;
import io.flaredb.etcd.proto.KeySpaceRequest;
import io.flaredb.etcd.proto.PolicyChange;
import io.flaredb.etcd.proto.PolicyVersion;
import io.flaredb.net.HostAndPort;
import io.flaredb.proto.kv.FlareKvInternalGrpc;
import io.flaredb.proto.kv.RestoreRegionRequest;
import io.flaredb.proto.raft.FetchRegionRequest;
import io.flaredb.proto.raft.RaftGrpc;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.auth.AccessControl;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.server.InitialRegions;
import io.flaredb.server.StoreNode;
import io.flaredb.server.StoreOptions;
import io.flaredb.server.StoreServer;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.StorageOptions;
import io.flaredb.testcerts.TestCertificates;
import io.grpc.Grpc;
import io.grpc.ManagedChannel;
import io.grpc.StatusException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/**
 * Tests the ways to a key space beside its etcd port. The shared cluster has neither TLS nor {@code
 * --insecure}. Its second store has joined after authentication was enabled.
 */
@Timeout(120)
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@SuppressWarnings("NullAway.Init")
class ProtectedKeySpaceTest {
    private static final HostAndPort ANY_PORT = new HostAndPort("127.0.0.1", 0);
    private static final Namespace NAMESPACE = EtcdServer.namespaceOf(EtcdServer.DEFAULT_NAME);
    private static final Bytes KEY = Bytes.utf8("key");
    private static final ServerEnvironment LOOPBACK =
            ServerEnvironment.DEFAULT.withAccessControl(AccessControl.LOOPBACK);

    private final List<AutoCloseable> opened = new ArrayList<>();
    private TestKeySpace space;
    private StoreServer joined;
    private FlareDb db;
    private TestCaller root;

    @BeforeAll
    void start(@TempDir Path directory) {
        space = opened(new TestKeySpace(directory.resolve("first"), LOOPBACK));
        db = opened(space.connectNative());
        db.cluster().pauseScheduler("balance-replicas");
        TestCaller installer = new TestCaller(space.channel());
        installer.put("key");
        installer.addUser("root");
        installer.enableAuth();
        root = installer.as("root");
        joined =
                opened(
                        StoreServer.start(
                                directory.resolve("second"),
                                ANY_PORT,
                                List.of(space.cluster().address()),
                                StoreOptions.defaults()
                                        .withEnvironment(LOOPBACK)
                                        .withStorage(new StorageOptions(8 << 20, 1 << 20, 1 << 20))
                                        .withInitialRegions(new InitialRegions(1, List.of())),
                                _ -> {}));
    }

    @AfterAll
    void stop() throws Exception {
        for (AutoCloseable each : opened.reversed()) {
            each.close();
        }
    }

    @Test
    void theEtcdPortAndTheOtherKeysStillServe() {
        root.put("other");
        db.raw().put(KEY, KEY);

        assertThat(root.kv().range(get("other").build()).getCount()).isOne();
        assertThat(db.raw().get(KEY)).contains(KEY);
    }

    @Test
    void theConsoleShowsNoKeysOrLeases() throws StatusException {
        var browser = browserOf(CallerIdentity.ANONYMOUS, AccessControl.LOOPBACK, db);

        assertAsksForTls(() -> browser.get(KEY));
        assertAsksForTls(() -> browser.keys(KeyRange.ALL));
        assertAsksForTls(() -> browser.leases(0));
    }

    @Test
    void theNativePortNeitherReadsNorWritesForACallerThatClaimsAuthorization() {
        var claim = Authorization.newBuilder().setPolicy(PolicyVersion.newBuilder().setNumber(99));
        var request = KeySpaceRequest.newBuilder().setAuthorization(claim);
        var disable = PolicyChange.newBuilder().setDisable(true);
        ExtensionClient client = ExtensionClient.of(db);

        assertAsksForTls(
                () -> client.read(NAMESPACE, request.setRange(get("key")).build().toByteString()));
        assertAsksForTls(
                () -> client.read(NAMESPACE, request.setReadPolicy(true).build().toByteString()));
        assertAsksForTls(() ->
                client.write(NAMESPACE, request.setPut(put("key", "")).build().toByteString()));
        assertAsksForTls(() ->
                client.write(NAMESPACE, request.setPolicyChange(disable).build().toByteString()));
    }

    @Test
    void aBackupFailsInsteadOfOmittingTheKeySpace(@TempDir Path directory) {
        assertThatThrownBy(() -> db.backups().create(directory.resolve("backup")))
                .isInstanceOf(AccessDeniedException.class)
                .hasMessageContainingAll("\"default\"", "TLS", "--insecure");
        assertThat(directory).isEmptyDirectory();
    }

    @Test
    void aRestoreCannotOverwriteTheKeySpace() {
        var close = RestoreRegionRequest.newBuilder().setAttempt(1);
        close.getCloseBuilder().setBackupId(1);
        close.getContextBuilder()
                .setRegionId(region().id().value())
                .setRegionEpoch(region().descriptor().getEpoch());
        var stub = FlareKvInternalGrpc.newBlockingStub(connect(space.cluster().address()));

        try {
            assertAsksForTls(() -> stub.restoreRegion(close.build()));
        } finally {
            stub.restoreRegion(
                    close.setCancel(RestoreRegionRequest.Cancel.getDefaultInstance()).build());
        }
    }

    @Test
    void noOtherStoreReceivesACopy() {
        var fetch =
                FetchRegionRequest.newBuilder()
                        .setClusterId(node().identity().clusterId())
                        .setRegionId(region().id().value())
                        .setPeerId(region().self().getId())
                        .build();
        var raft = RaftGrpc.newBlockingStub(connect(space.cluster().address()));

        assertAsksForTls(() -> raft.fetchRegion(fetch).next());
        assertAsksForTls(() ->
                db.cluster().addPeer(region().id().value(), joined.node().identity().storeId()));
    }

    @Test
    void thePortOfAnotherNodeSaysWhyItCannotServe() {
        assertAsksForTls(() -> portOf(joined, EtcdServer.DEFAULT_NAME).put("key"));
    }

    @Test
    void severalNodesServeAKeySpaceWithoutAuthenticationAndRejectEnablingIt() {
        TestCaller caller = portOf(joined, "open");
        caller.put("key");
        caller.addUser("root");

        assertAsksForTls(caller::enableAuth);

        caller.put("key");
    }

    @Test
    void withACaForAKeySpaceTheConsoleServesOnlyAdministrators(@TempDir Path directory)
            throws StatusException {
        TestCertificates ca = new TestCertificates(directory);
        var tls =
                ServerEnvironment.DEFAULT.withCredentials(
                        ca.node().serverCredentials(), ca.node().channelCredentials());
        AccessControl access = tls.accessControl();
        var options =
                FlareDbOptions.defaults()
                        .withTimeout(Duration.ofMinutes(1))
                        .withCredentials(ca.node().channelCredentials());
        try (var secured = new TestKeySpace(directory.resolve("data"), tls);
                var asNode = FlareDb.connect(secured.cluster().address().toString(), options)) {
            asNode.auth().createRole("reader");
            asNode.auth().grant("reader", Permission.READ, Bytes.EMPTY);
            asNode.auth().createUser("app", "reader");
            ManagedChannel port =
                    Grpc.newChannelBuilder(
                                    secured.address().toString(),
                                    ca.client("app").channelCredentials())
                            .build();
            opened.add(port::shutdownNow);
            var app = browserOf(CallerIdentity.user("app"), access, asNode);
            assertThat(app.get(KEY)).isEmpty();

            var policy = access.policy().toBuilder().addEtcdCaKeys("0".repeat(64));
            access.update(policy.setRevision(policy.getRevision() + 1).build());

            assertThatThrownBy(() -> app.get(KEY)).hasMessageContaining("permission denied");
            assertThatThrownBy(() -> app.keys(KeyRange.ALL))
                    .hasMessageContaining("permission denied");
            assertThat(browserOf(CallerIdentity.user("root"), access, asNode).get(KEY)).isEmpty();
            assertThat(new TestCaller(port).kv().range(get("key").build()).getCount())
                    .as("a port with the node's TLS")
                    .isZero();
        }
    }

    private static KeySpaceBrowser browserOf(
            CallerIdentity user, AccessControl access, FlareDb asNode) throws StatusException {
        return new KeySpaceBrowser(
                new ConsoleUser(user, access.privilegesOf(user), () -> asNode),
                ExtensionClient.of(asNode),
                NAMESPACE);
    }

    private static void assertAsksForTls(ThrowingCallable call) {
        assertThatThrownBy(call).hasMessageContainingAll("TLS", "--insecure");
    }

    private StoreNode node() {
        return space.cluster().store().node();
    }

    private RegionPeer region() {
        return node().regionOf(NAMESPACE.prefix());
    }

    private TestCaller portOf(StoreServer store, String name) {
        return new TestCaller(connect(opened(EtcdServer.start(store, name, ANY_PORT)).address()));
    }

    private ManagedChannel connect(HostAndPort address) {
        ManagedChannel channel = TestKeySpace.connect(address);
        opened.add(channel::shutdownNow);
        return channel;
    }

    private <T extends AutoCloseable> T opened(T resource) {
        opened.add(resource);
        return resource;
    }
}
