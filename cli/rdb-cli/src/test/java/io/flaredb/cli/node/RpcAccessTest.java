package io.flaredb.cli.node;

import static com.google.protobuf.ByteString.copyFromUtf8;
import static io.grpc.Status.Code.OK;
import static io.grpc.Status.Code.PERMISSION_DENIED;
import static io.grpc.Status.Code.UNAUTHENTICATED;
import static io.grpc.Status.Code.UNAVAILABLE;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import com.google.common.hash.Hashing;
import com.google.protobuf.ByteString;
import com.google.protobuf.DescriptorProtos.FileDescriptorProto;
import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.Empty;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.AccessDeniedException;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.recipe.HeldLock;
import io.flaredb.net.HostAndPort;
import io.flaredb.node.NodeDirectory;
import io.flaredb.node.NodeServer;
import io.flaredb.pd.PdOptions;
import io.flaredb.proto.auth.AccessPolicy;
import io.flaredb.proto.auth.AuthGrpc;
import io.flaredb.proto.auth.CreateRoleRequest;
import io.flaredb.proto.auth.CreateTokenRequest;
import io.flaredb.proto.auth.CreateUserRequest;
import io.flaredb.proto.auth.GetPolicyRequest;
import io.flaredb.proto.auth.Grant;
import io.flaredb.proto.auth.GrantPermissionRequest;
import io.flaredb.proto.auth.GrantRoleRequest;
import io.flaredb.proto.auth.Permission;
import io.flaredb.proto.auth.RevokeRoleRequest;
import io.flaredb.proto.auth.RevokeTokenRequest;
import io.flaredb.proto.kv.AcquireLockRequest;
import io.flaredb.proto.kv.BatchCommandsRequest;
import io.flaredb.proto.kv.BatchCommandsResponse;
import io.flaredb.proto.kv.BatchResponse;
import io.flaredb.proto.kv.CasIncrementRequest;
import io.flaredb.proto.kv.CasOperation;
import io.flaredb.proto.kv.CasPutRequest;
import io.flaredb.proto.kv.ExpiryChange;
import io.flaredb.proto.kv.FlareKvGrpc;
import io.flaredb.proto.kv.FlareKvInternalGrpc;
import io.flaredb.proto.kv.FlareLockGrpc;
import io.flaredb.proto.kv.FlareWatchGrpc;
import io.flaredb.proto.kv.KeyValue;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.LeaseGetRequest;
import io.flaredb.proto.kv.LeaseGrantRequest;
import io.flaredb.proto.kv.LeaseKeepAliveRequest;
import io.flaredb.proto.kv.LeaseKeysRequest;
import io.flaredb.proto.kv.LeaseListRequest;
import io.flaredb.proto.kv.LeaseReleaseRequest;
import io.flaredb.proto.kv.LeaseRevokeRequest;
import io.flaredb.proto.kv.LockHandle;
import io.flaredb.proto.kv.RawGetRequest;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.proto.kv.RequestId;
import io.flaredb.proto.kv.ResolveWriteRequest;
import io.flaredb.proto.kv.SnapshotOpenRequest;
import io.flaredb.proto.kv.SnapshotUpdateRequest;
import io.flaredb.proto.kv.WatchRequest;
import io.flaredb.proto.node.ClusterInitGrpc;
import io.flaredb.proto.node.InitClusterRequest;
import io.flaredb.proto.pd.GetClusterInfoRequest;
import io.flaredb.proto.pd.GetTsoRequest;
import io.flaredb.proto.pd.PlacementDriverGrpc;
import io.flaredb.proto.raft.RaftGrpc;
import io.flaredb.proto.tunnel.CheckRouteRequest;
import io.flaredb.proto.tunnel.OpenTunnelRequest;
import io.flaredb.proto.tunnel.TunnelGrpc;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.address.ServerAddress;
import io.flaredb.rpc.auth.AccessControl;
import io.flaredb.rpc.auth.AccessRule;
import io.flaredb.server.StoreOptions;
import io.flaredb.testcerts.TestCertificates;
import io.flaredb.testlog.PortAllocator;
import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ChannelCredentials;
import io.grpc.ClientCall;
import io.grpc.ClientInterceptors;
import io.grpc.Grpc;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.MethodDescriptor.PrototypeMarshaller;
import io.grpc.Status;
import io.grpc.StatusException;
import io.grpc.protobuf.ProtoUtils;
import io.grpc.reflection.v1.ServerReflectionGrpc;
import io.grpc.reflection.v1.ServerReflectionRequest;
import io.grpc.reflection.v1.ServerReflectionResponse;
import io.grpc.stub.BlockingClientCall;
import io.grpc.stub.ClientCalls;
import io.grpc.stub.MetadataUtils;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/**
 * Tries every RPC that a node lists through gRPC reflection with each kind of credentials. The
 * cluster has two nodes with TLS, one PD member and one replica, so one node forwards each call.
 */
@Timeout(120)
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@SuppressWarnings("NullAway.Init")
class RpcAccessTest {
    private static final Set<String> PUBLIC = names("Health/Check Health/Watch");

    /** The RPCs that a user without any role may call. */
    private static final Set<String> ANY_USER =
            names(
                    """
                    Health/Check Health/Watch ServerReflection/ServerReflectionInfo Auth/WhoAmI
                    PlacementDriver/GetClusterInfo PlacementDriver/ListMembers PlacementDriver/GetTso
                    PlacementDriver/StreamTso PlacementDriver/GetRegion PlacementDriver/ScanRegions
                    PlacementDriver/GetStore PlacementDriver/ListStores PlacementDriver/GetConfig
                    PlacementDriver/ListSchedulers FlareRegion/CheckWritable FlareKvInternal/BatchCommands
                    FlareKv/LeaseGrant FlareKv/LeaseKeepAlive FlareKv/LeaseRevoke FlareKv/LeaseGet
                    FlareKv/LeaseKeys FlareKvInternal/LeaseRelease Tunnel/CheckRoute Tunnel/OpenTunnel
                    FlareKv/SnapshotOpen FlareKv/SnapshotRenew FlareKv/SnapshotRelease
                    PlacementDriver/GetActivity PlacementDriver/ListEvents FlareLock/Release
                    """);

    /** The RPCs that no user may call. */
    private static final Set<String> INTERNAL =
            names(
                    """
                    FlareKvInternal/SnapshotStep FlareKvInternal/TxnPrepare FlareKvInternal/TxnFinish FlareKvInternal/TxnStatus
                    FlareKvInternal/LeaseAddRanges FlareKvInternal/LeaseDeleteKeys
                    Raft/Replicate Raft/Heartbeat Raft/FetchRegion PdRaft/Replicate PdRaft/Heartbeat
                    PdRaft/FetchRegion PlacementDriver/RegisterStore PlacementDriver/Bootstrap
                    PlacementDriver/StoreHeartbeat PlacementDriver/RegionHeartbeat PlacementDriver/AllocateSplit
                    PlacementDriver/AllocatePeerId PdMembership/ProbeMember PdMembership/CreateMember
                    FlareRegion/CreateReplica FlareRegion/DestroyReplica FlareRegion/GetMembership
                    FlareRegion/FlushReplica FlareRegion/ReleaseMergeSource
                    FlareStore/GetReplicaStates FlareStore/GetLostStores AddressProbe/Identify
                    AddressProbe/CheckAddress ClusterInit/GetNodeInfo StoreCheckpoint/GetGeneration
                    PeerProbe/Ping
                    StoreCheckpoint/GetStoreReport StoreCheckpoint/FencePd PolicyDistribution/PushPolicy
                    """);

    private static final ByteString UNKNOWN_LEASE = ByteString.copyFrom(new byte[16]);

    private final List<ManagedChannel> channels = new ArrayList<>();
    private final List<CompletableFuture<NodeServer>> nodes = new ArrayList<>();
    private final List<HostAndPort> addresses =
            PortAllocator.addresses(2).stream().map(HostAndPort::parse).toList();
    private final List<AccessControl> accessControls = new ArrayList<>();
    private final AtomicLong clockOffsetMs = new AtomicLong();
    private final AtomicLong nextId = new AtomicLong(1);
    private final Set<String> rpcs = new TreeSet<>();
    private TestCertificates ca;
    private Channel root;
    private Channel anonymous;
    private AuthGrpc.AuthBlockingStub auth;

    @BeforeAll
    void startCluster(@TempDir Path directory) throws Exception {
        ca = new TestCertificates(directory.resolve("certs"));
        for (HostAndPort address : addresses) {
            startNode(directory.resolve("node-" + address.port()), address);
        }
        root = connect(0, ca.client("root").channelCredentials());
        anonymous = connect(0, ca.anonymous());
        var init =
                InitClusterRequest.newBuilder()
                        .setClusterId(7)
                        .setReplicas(1)
                        .setPdMembers(1)
                        .build();
        Channel second = connect(1, ca.client("root").channelCredentials());
        // The second node forwards the call to the first one.
        eventually(() -> ClusterInitGrpc.newBlockingStub(second).initCluster(init));
        nodes.forEach(CompletableFuture::join);

        for (int node = 0; node < nodes.size(); node++) { // A cluster without users denies as well.
            Channel stranger = withToken(connect(node, ca.anonymous()), "flaredb_0_unknown");
            await().untilAsserted(() ->
                    assertThat(call(stranger, "flaredb.auth.v1.Auth/WhoAmI"))
                            .isEqualTo(UNAUTHENTICATED));
        }
        auth = AuthGrpc.newBlockingStub(root);
        eventually(() -> auth.createUser(CreateUserRequest.newBuilder().setUser("guest").build()));
        createUser("alice", "app/");
        createUser("admin", "");
        listRpcs();
    }

    @AfterAll
    void stopCluster() {
        channels.forEach(ManagedChannel::shutdownNow);
        nodes.reversed().stream()
                .filter(CompletableFuture::isDone)
                .forEach(node -> node.join().close());
    }

    @Test
    void everyRpcHasARuleAndAcceptsANode() {
        assertThat(rpcs)
                .hasSizeGreaterThan(80)
                .allSatisfy(rpc ->
                        assertThat(AccessRule.of(method(rpc)))
                                .as("the AccessRule of %s", rpc)
                                .isNotNull());
        assertThat(tryAll(connect(0, ca.node().channelCredentials())))
                .doesNotContainValue(UNAUTHENTICATED)
                .doesNotContainValue(PERMISSION_DENIED);
    }

    @Test
    void callerWithoutCertificateAndTokenReachesOnlyHealthChecks() {
        assertOnlyPublic(anonymous);
    }

    @Test
    void foreignAndExpiredCertificatesFailTheHandshake() {
        TestCertificates foreign = ca.foreign();
        for (TestCertificates.Identity identity :
                List.of(
                        foreign.node(),
                        foreign.client("root"),
                        ca.expiredNode(),
                        ca.expiredClient("root"))) {
            assertThat(tryAll(connect(0, identity.channelCredentials())).values())
                    .containsOnly(UNAVAILABLE);
        }
    }

    @Test
    void certificateOfUnknownUserReachesOnlyHealthChecks() {
        assertOnlyPublic(connect(0, ca.client("mallory").channelCredentials()));
    }

    @Test
    void invalidTokenIsNotIgnoredNextToAValidCertificate() {
        assertOnlyPublic(withToken(root, "flaredb_0_unknown"));
        assertOnlyPublic(withHeader(root, "authorization", "Basic cm9vdA=="));
    }

    @Test
    void revokedTokenReachesOnlyHealthChecks() {
        String token = createToken("admin", 0);
        assertThat(having(PERMISSION_DENIED, tryAll(withToken(anonymous, token))))
                .isEqualTo(INTERNAL);

        revoke(token);

        assertOnlyPublic(withToken(anonymous, token));
    }

    @Test
    void expiredTokenReachesOnlyHealthChecks() {
        Channel channel =
                withToken(anonymous, createToken("admin", Duration.ofHours(1).toMillis()));
        assertThat(call(channel, "flaredb.auth.v1.Auth/GetPolicy")).isEqualTo(OK);

        clockOffsetMs.addAndGet(Duration.ofHours(2).toMillis());

        assertOnlyPublic(channel);
    }

    @Test
    void clientCertificatesCannotCallInternalRpcs() {
        for (Channel channel : List.of(root, connect(0, ca.client("admin").channelCredentials()))) {
            Map<String, Status.Code> results = tryAll(channel);
            assertThat(having(PERMISSION_DENIED, results)).isEqualTo(INTERNAL);
            assertThat(results).doesNotContainValue(UNAUTHENTICATED);
        }
    }

    @Test
    void userWithAnotherPrefixReachesNoKeyAndNoAdministrativeRpc() {
        for (Channel channel :
                List.of(
                        connect(0, ca.client("alice").channelCredentials()),
                        withToken(anonymous, createToken("guest", 0)),
                        withHeader(
                                connect(0, ca.node().channelCredentials()),
                                "flaredb-on-behalf-of",
                                "alice"))) {
            Map<String, Status.Code> results = tryAll(channel);
            results.values().removeIf(PERMISSION_DENIED::equals);
            assertThat(results.keySet()).isEqualTo(ANY_USER);
            assertThat(results).doesNotContainValue(UNAUTHENTICATED);
        }
    }

    @Test
    void everyNodeForwardsEveryKeyValueRequestWithinThePrefix() {
        for (int node = 0; node < nodes.size(); node++) {
            Channel alice = connect(node, ca.client("alice").channelCredentials());
            for (KvMethod<?, ?> method : KvMethod.values()) {
                if (method == KvMethod.LEASE_LIST
                        || method.name().matches(".*(Restore|Extension).*")) {
                    continue; // only for administrators
                }
                if (method.name().matches("(Txn|Snapshot).*|LeaseAddRanges|LeaseDeleteKeys")) {
                    continue; // only for nodes, or without keys
                }
                String rpc = method.descriptor().getFullMethodName();
                assertThat(call(alice, rpc, keyRequest(method, "app/b"))).as(rpc).isEqualTo(OK);
                // A lease is protected by its owner, and not by key permissions.
                assertThat(call(alice, rpc, keyRequest(method, "secret")))
                        .as(rpc)
                        .isEqualTo(method.name().startsWith("Lease") ? OK : PERMISSION_DENIED);
            }
        }
    }

    @Test
    void everyNodeForwardsSnapshotRequestsAsTheirCaller() {
        for (int node = 0; node < nodes.size(); node++) {
            var alice =
                    FlareKvGrpc.newBlockingStub(
                                    connect(node, ca.client("alice").channelCredentials()))
                            .withDeadlineAfter(1, TimeUnit.MINUTES);
            var guest =
                    FlareKvGrpc.newBlockingStub(
                            connect(node, ca.client("guest").channelCredentials()));
            long timestamp =
                    alice.snapshotOpen(
                                    SnapshotOpenRequest.newBuilder()
                                            .setHandleId(7)
                                            .setLifetimeMs(600_000)
                                            .build())
                            .getTimestamp();
            var handle =
                    SnapshotUpdateRequest.newBuilder()
                            .setHandleId(7)
                            .setTimestamp(timestamp)
                            .build();

            guest.snapshotRelease(handle);
            assertThat(alice.snapshotRenew(handle).getLost()).isFalse();
            alice.snapshotRelease(handle);
            assertThat(alice.snapshotRenew(handle).getLost()).isTrue();
        }
    }

    @Test
    void everyNodeForwardsLeaseRequestsAsTheirCaller() {
        for (int node = 0; node < nodes.size(); node++) {
            var alice =
                    FlareKvGrpc.newBlockingStub(
                            connect(node, ca.client("alice").channelCredentials()));
            var guest =
                    FlareKvGrpc.newBlockingStub(
                            connect(node, ca.client("guest").channelCredentials()));
            ByteString id =
                    alice.leaseGrant(LeaseGrantRequest.newBuilder().setTtlMs(600_000).build())
                            .getLeaseId();
            alice.casPut(
                    CasPutRequest.newBuilder()
                            .setKey(copyFromUtf8("app/leased"))
                            .setExpiry(ExpiryChange.newBuilder().setLeaseId(id))
                            .build());
            var get = LeaseGetRequest.newBuilder().addLeaseIds(id).build();
            var keepAlive = LeaseKeepAliveRequest.newBuilder().addLeaseIds(id).build();
            var revoke = LeaseRevokeRequest.newBuilder().setLeaseId(id).build();
            var keys = LeaseKeysRequest.newBuilder().setLeaseId(id).build();

            assertThatThrownBy(() -> guest.leaseGet(get)).hasMessageContaining("PERMISSION_DENIED");
            assertThatThrownBy(() -> guest.leaseKeepAlive(keepAlive))
                    .hasMessageContaining("PERMISSION_DENIED");
            assertThatThrownBy(() -> guest.leaseRevoke(revoke))
                    .hasMessageContaining("PERMISSION_DENIED");
            assertThat(guest.leaseKeys(keys).getKeysList()).isEmpty();
            FlareKvInternalGrpc.newBlockingStub(guest.getChannel())
                    .leaseRelease(LeaseReleaseRequest.newBuilder().setLeaseId(id).build());

            var list = LeaseListRequest.newBuilder().setOwner("alice");
            assertThatThrownBy(() -> alice.leaseList(list.build()))
                    .hasMessageContaining("PERMISSION_DENIED");
            var admin =
                    FlareKvGrpc.newBlockingStub(
                            connect(node, ca.client("root").channelCredentials()));
            List<ByteString> listed = new ArrayList<>();
            do {
                var page = admin.leaseList(list.build());
                page.getLeasesList().forEach(lease -> listed.add(lease.getLeaseId()));
                list.setStartKey(page.getResumeKey());
            } while (!list.getStartKey().isEmpty());
            assertThat(listed).contains(id);

            assertThat(alice.leaseKeys(keys).getKeysList()).hasSize(1);
            assertThat(alice.leaseGet(get).getLeases(0).getOwner()).isEqualTo("alice");
            assertThat(alice.leaseRevoke(revoke).hasLeaseEnded()).isFalse();
        }
    }

    @Test
    void onlyNodesActOnBehalfOfAUser() {
        Channel alice = connect(0, ca.client("alice").channelCredentials());
        assertThat(having(OK, tryAll(withHeader(alice, "flaredb-on-behalf-of", "root"))))
                .isEqualTo(PUBLIC);

        String rpc = FlareKvGrpc.getRawGetMethod().getFullMethodName();
        Channel node = connect(0, ca.node().channelCredentials());
        assertThat(call(alice, rpc, getOnBehalfOf("root"))).isEqualTo(PERMISSION_DENIED);
        assertThat(call(node, rpc, getOnBehalfOf("alice"))).isEqualTo(PERMISSION_DENIED);
        assertThat(call(node, rpc, getOnBehalfOf("admin"))).isEqualTo(OK);
    }

    /** Each node in turn gets a policy in which the user is an administrator, and the other not. */
    @Test
    void nextHopChecksAForwardedCallAgain() {
        int pdLeader =
                PlacementDriverGrpc.newBlockingStub(root)
                                .getClusterInfo(GetClusterInfoRequest.getDefaultInstance())
                                .getMembers(0)
                                .getAddress()
                                .equals(addresses.getFirst().toString())
                        ? 0
                        : 1;
        List<Status.Code> reads = new ArrayList<>();
        for (int node = 0; node < nodes.size(); node++) {
            String user = "local" + node;
            auth.createUser(CreateUserRequest.newBuilder().setUser(user).build());
            AccessPolicy.Builder policy = accessControls.get(node).policy().toBuilder();
            policy.getUsersBuilderList().stream()
                    .filter(each -> each.getName().equals(user))
                    .forEach(each -> each.addRoles("admin"));
            accessControls.get(node).update(policy.setRevision(policy.getRevision() + 1).build());
            Channel channel = connect(node, ca.client(user).channelCredentials());

            reads.add(call(channel, FlareKvGrpc.getRawGetMethod().getFullMethodName()));
            assertThat(
                            call(
                                    channel,
                                    AuthGrpc.getGetPolicyMethod().getFullMethodName(),
                                    GetPolicyRequest.getDefaultInstance()))
                    .isEqualTo(node == pdLeader ? OK : PERMISSION_DENIED);
            createToken("guest", 0); // The cluster's revision catches up.
        }
        assertThat(reads).containsExactlyInAnyOrder(OK, PERMISSION_DENIED);
    }

    /** Each node in turn retains a revoked token. Only the calls that it forwards are denied. */
    @Test
    void nextHopChecksTheTokenOfAForwardedCall() {
        List<Status.Code> reads = new ArrayList<>();
        List<Status.Code> pdCalls = new ArrayList<>();
        for (int node = 0; node < nodes.size(); node++) {
            AccessControl access = accessControls.get(node);
            String token = createToken("admin", 0);
            AccessPolicy stale = access.policy();
            revoke(token);
            access.update(stale.toBuilder().setRevision(access.policy().getRevision() + 1).build());
            Channel channel = withToken(connect(node, ca.anonymous()), token);

            reads.add(call(channel, FlareKvGrpc.getRawGetMethod().getFullMethodName()));
            pdCalls.add(call(channel, AuthGrpc.getGetPolicyMethod().getFullMethodName()));
            createToken("guest", 0); // The cluster's revision catches up.
        }
        assertThat(pdCalls).containsExactlyInAnyOrder(OK, UNAUTHENTICATED);
        assertThat(reads).containsExactlyInAnyOrder(OK, PERMISSION_DENIED);
    }

    @Test
    void revocationTakesEffectOnOpenStreams() throws Exception {
        for (int node = 0; node < nodes.size(); node++) {
            String token = createToken("alice", 0);
            Channel channel = withToken(connect(node, ca.anonymous()), token);
            var tso =
                    ClientCalls.blockingBidiStreamingCall(
                            channel, PlacementDriverGrpc.getStreamTsoMethod(), CallOptions.DEFAULT);
            var commands =
                    ClientCalls.blockingBidiStreamingCall(
                            channel,
                            FlareKvInternalGrpc.getBatchCommandsMethod(),
                            CallOptions.DEFAULT);
            var timestamp = GetTsoRequest.newBuilder().setCount(1).build();
            var gets = BatchCommandsRequest.newBuilder();
            gets.addCommandsBuilder().setId(1).getRawGetBuilder().setKey(copyFromUtf8("secret"));
            gets.addCommandsBuilder().setId(2).getRawGetBuilder().setKey(copyFromUtf8("app/a"));
            tso.write(timestamp);
            assertThat(tso.read()).isNotNull();
            commands.write(gets.build());
            assertThat(readTwoCodes(commands)).containsExactly(PERMISSION_DENIED, OK);

            revoke(token);

            tso.write(timestamp);
            assertThatThrownBy(tso::read).hasMessageContainingAll("UNAUTHENTICATED", "revoked");
            commands.write(gets.build());
            assertThat(readTwoCodes(commands)).containsExactly(UNAUTHENTICATED, UNAUTHENTICATED);
            commands.cancel("done", null);
        }
    }

    @Test
    void callThatStartedBeforeARevocationOpensNoTunnel() throws Exception {
        String token = createToken("alice", 0);
        var stub = TunnelGrpc.newBlockingV2Stub(withToken(connect(0, ca.anonymous()), token));
        var tunnel = stub.openTunnel();
        stub.checkRoute(CheckRouteRequest.getDefaultInstance()); // follows the tunnel's headers

        revoke(token);

        assertThatThrownBy(
                        () -> {
                            tunnel.write(
                                    OpenTunnelRequest.newBuilder()
                                            .setAddress(addresses.get(0).toString())
                                            .build());
                            tunnel.read();
                        })
                .hasMessageContainingAll("UNAUTHENTICATED", "revoked");
    }

    @Test
    void everyNodeForwardsAWatchWithThePermissionsOfItsUser() {
        for (int node = 0; node < nodes.size(); node++) {
            String token = createToken("alice", 0);
            var stub =
                    FlareWatchGrpc.newBlockingStub(withToken(connect(node, ca.anonymous()), token));
            var request = WatchRequest.newBuilder().setStartKey(copyFromUtf8("app/"));
            assertThatThrownBy(stub.watch(request.build())::next)
                    .hasMessageContainingAll("PERMISSION_DENIED", "alice");
            assertThatThrownBy(stub.watch(request.clone().setCursor("forged").build())::next)
                    .as("the permission is checked before the cursor is read")
                    .hasMessageContainingAll("PERMISSION_DENIED", "alice");
            var responses = stub.watch(request.setEndKey(copyFromUtf8("app0")).build());
            assertThat(responses.next().getCursor()).isNotEmpty();

            revoke(token);

            assertThatThrownBy(() -> responses.forEachRemaining(_ -> {}))
                    .hasMessageContaining("revoked");
        }
    }

    @Test
    void everyNodeLocksWithThePermissionsOfItsUser() throws Exception {
        for (int node = 0; node < nodes.size(); node++) {
            String user = "locker" + node;
            createUser(user, "app/");
            Channel channel = connect(node, ca.client(user).channelCredentials());
            var locks = FlareLockGrpc.newBlockingStub(channel);
            var alice =
                    FlareLockGrpc.newBlockingStub(
                            connect(node, ca.client("alice").channelCredentials()));
            AcquireLockRequest request = lockRequest("app/lock" + node).build();
            LockHandle own = locks.acquire(lockRequest("app/own" + node).build()).getLock();
            LockHandle others = alice.acquire(request).getLock();
            assertThatThrownBy(() -> locks.renew(others)).hasMessageContaining("does not own");
            assertThatThrownBy(() -> locks.release(others)).hasMessageContaining("does not own");

            try (FlareDb admin = javaClient("admin")) {
                KeyRange keys = KeyRange.startingWith(Bytes.utf8("app/lock" + node));
                var waiting = FlareLockGrpc.newFutureStub(channel).acquire(request);
                await().until(() -> admin.cas().count(keys) == 2);

                auth.revokeRole(RevokeRoleRequest.newBuilder().setUser(user).setRole(user).build());

                assertThatThrownBy(waiting::get).hasMessageContainingAll("PERMISSION_DENIED", user);
                await().until(() -> admin.cas().count(keys) == 1);
            }
            assertThatThrownBy(() -> locks.renew(own)).hasMessageContaining("PERMISSION_DENIED");
            locks.release(own);
            assertThat(alice.renew(others).getHeld()).isTrue();
        }
    }

    @Test
    void userWhoMayOnlyReadNeitherRenewsNorReceivesALock() throws Exception {
        createUser("demoted", "app/");
        Grant.Builder grant = Grant.newBuilder().setPrefix(copyFromUtf8("app/demoted"));
        auth.createRole(CreateRoleRequest.newBuilder().setRole("lock-reader").build());
        auth.grantPermission(
                GrantPermissionRequest.newBuilder()
                        .setRole("lock-reader")
                        .setGrant(grant.setPermission(Permission.PERMISSION_READ))
                        .build());
        auth.grantRole(
                GrantRoleRequest.newBuilder().setUser("demoted").setRole("lock-reader").build());
        Channel channel = connect(1, ca.client("demoted").channelCredentials());
        var locks = FlareLockGrpc.newBlockingStub(channel);
        LockHandle own = locks.acquire(lockRequest("app/demoted/own").build()).getLock();

        try (FlareDb admin = javaClient("admin")) {
            Bytes name = Bytes.utf8("app/demoted/awaited");
            KeyRange keys = KeyRange.startingWith(name);
            HeldLock held = admin.recipes().lock(name, Duration.ofMinutes(10)).acquire();
            var waiting =
                    FlareLockGrpc.newFutureStub(channel)
                            .acquire(lockRequest("app/demoted/awaited").build());
            await().until(() -> admin.cas().count(keys) == 2);

            auth.revokeRole(
                    RevokeRoleRequest.newBuilder().setUser("demoted").setRole("demoted").build());

            held.close(); // a handoff needs no write of the waiter

            assertThatThrownBy(waiting::get).hasMessageContainingAll("PERMISSION_DENIED", "write");
            await().until(() -> admin.cas().count(keys) == 0);
        }
        assertThatThrownBy(() -> locks.renew(own)).hasMessageContaining("PERMISSION_DENIED");
        locks.release(own);
    }

    @Test
    void waiterLeavesTheQueueWhenItsTokenIsRevoked() {
        String token = createToken("alice", 0);
        Channel channel = withToken(connect(1, ca.anonymous()), token);
        AcquireLockRequest request = lockRequest("app/token-lock").build();
        var _ = FlareLockGrpc.newBlockingStub(root).acquire(request);
        try (FlareDb admin = javaClient("admin")) {
            KeyRange keys = KeyRange.startingWith(Bytes.utf8("app/token-lock"));
            var waiting = FlareLockGrpc.newFutureStub(channel).acquire(request);
            await().until(() -> admin.cas().count(keys) == 2);

            revoke(token);

            assertThatThrownBy(waiting::get).hasMessageContaining("token");
            await().until(() -> admin.cas().count(keys) == 1);
        }
    }

    @Test
    void userNeitherFencesNorResolvesAnothersWriteThroughAnyNode() {
        for (int node = 0; node < nodes.size(); node++) {
            var alice =
                    FlareKvGrpc.newBlockingStub(
                            connect(node, ca.client("alice").channelCredentials()));
            var other =
                    FlareKvGrpc.newBlockingStub(
                            connect(node, ca.client("admin").channelCredentials()));
            var increment =
                    (CasIncrementRequest) keyRequest(KvMethod.CAS_INCREMENT, "app/counter" + node);
            var resolve =
                    ResolveWriteRequest.newBuilder()
                            .setRequestId(increment.getRequestId())
                            .setKey(increment.getKey())
                            .build();

            assertThat(other.resolveWrite(resolve).hasNotApplied()).isTrue();
            var applied = alice.casIncrement(increment);

            assertThat(applied.hasIncremented()).isTrue();
            assertThat(other.resolveWrite(resolve).hasNotApplied()).isTrue();
            assertThat(alice.resolveWrite(resolve).getIncrement()).isEqualTo(applied);
            assertThat(alice.casIncrement(increment)).isEqualTo(applied);
        }
    }

    @Test
    void permissionsHoldThroughASplitAndAMerge() {
        Bytes key = Bytes.utf8("app/split");
        try (FlareDb admin = javaClient("admin");
                FlareDb alice = javaClient("alice")) {
            admin.cluster().pauseScheduler("balance-replicas"); // It would compete with the merge.
            alice.raw().put(key, key);
            assertThatThrownBy(() -> alice.cluster().splitRegion(key))
                    .isInstanceOf(AccessDeniedException.class);
            alice.cluster().preSplit(Long.MAX_VALUE, () -> List.of(key, key));

            long right = admin.cluster().splitRegion(key);
            long left = admin.cluster().regions().getFirst().id();
            assertThat(alice.raw().get(key)).contains(key);
            assertThatThrownBy(() -> alice.raw().get(Bytes.utf8("other")))
                    .isInstanceOf(AccessDeniedException.class);
            assertThatThrownBy(() -> alice.cluster().mergeRegions(left, right))
                    .isInstanceOf(AccessDeniedException.class);

            admin.cluster().mergeRegions(left, right);
            alice.raw().delete(key);
        }
    }

    private FlareDb javaClient(String user) {
        return FlareDb.connect(
                addresses.getFirst().toString(),
                FlareDbOptions.defaults()
                        .withCredentials(ca.client(user).channelCredentials())
                        .withTimeout(Duration.ofMinutes(1)));
    }

    @Test
    void timestampRateLimitAppliesToEachUserThroughAnyNode() {
        var largest = GetTsoRequest.newBuilder().setCount(262_144).build();
        for (int node = 0; node < nodes.size(); node++) {
            var flood =
                    PlacementDriverGrpc.newBlockingV2Stub(
                                    connect(node, ca.client("guest").channelCredentials()))
                            .streamTso();

            assertThatThrownBy(
                            () -> {
                                for (int round = 0; round < 500; round++) {
                                    for (int i = 0; i < 100; i++) {
                                        flood.write(largest);
                                    }
                                    for (int i = 0; i < 100; i++) {
                                        assertThat(flood.read()).isNotNull();
                                    }
                                }
                            })
                    .hasMessageContaining("this user's requests exceed");
            assertThat(
                            call(
                                    connect(node, ca.client("alice").channelCredentials()),
                                    PlacementDriverGrpc.getGetTsoMethod().getFullMethodName(),
                                    largest))
                    .isEqualTo(OK);
        }
    }

    @Test
    void oneUserCannotOccupyAllForwardedCalls() throws Exception {
        String leader =
                PlacementDriverGrpc.newBlockingStub(root)
                        .getClusterInfo(GetClusterInfoRequest.getDefaultInstance())
                        .getMembers(0)
                        .getAddress();
        int follower = leader.equals(addresses.getFirst().toString()) ? 1 : 0;
        var one = GetTsoRequest.newBuilder().setCount(1).build();
        String getTso = PlacementDriverGrpc.getGetTsoMethod().getFullMethodName();
        Channel guest = connect(follower, ca.client("guest").channelCredentials());
        // Connect first: a blocking call that starts earlier defers its cancellation to its next
        // read.
        assertThat(call(guest, getTso, one)).isEqualTo(OK);
        var streams =
                Stream.generate(PlacementDriverGrpc.newBlockingV2Stub(guest)::streamTso)
                        .limit(1_024)
                        .toList();
        try {
            streams.getLast().write(one);
            assertThatThrownBy(streams.getLast()::read).hasMessageContaining("RESOURCE_EXHAUSTED");
            assertThat(
                            call(
                                    connect(follower, ca.client("alice").channelCredentials()),
                                    getTso,
                                    one))
                    .isEqualTo(OK);
        } finally {
            streams.forEach(stream -> stream.cancel("done", null));
        }
        eventually(() -> assertThat(call(guest, getTso, one)).isEqualTo(OK));
    }

    private static List<Status.Code> readTwoCodes(
            BlockingClientCall<?, BatchCommandsResponse> stream)
            throws InterruptedException, StatusException {
        Map<Long, Status.Code> codes = new TreeMap<>();
        while (codes.size() < 2) {
            for (BatchResponse response :
                    Objects.requireNonNull(stream.read()).getResponsesList()) {
                codes.put(
                        response.getId(),
                        Status.fromCodeValue(response.getError().getCode()).getCode());
            }
        }
        return List.copyOf(codes.values());
    }

    private void assertOnlyPublic(Channel channel) {
        Map<String, Status.Code> results = tryAll(channel);
        results.values().removeIf(UNAUTHENTICATED::equals);
        assertThat(results.keySet()).isEqualTo(PUBLIC);
        assertThat(results.values()).containsOnly(OK);
    }

    /** Returns the result of every RPC, by its name without the package. */
    private Map<String, Status.Code> tryAll(Channel channel) {
        Map<String, Status.Code> results = new TreeMap<>();
        rpcs.forEach(
                rpc -> results.put(rpc.substring(rpc.lastIndexOf('.') + 1), call(channel, rpc)));
        return results;
    }

    private static Set<String> having(Status.Code code, Map<String, Status.Code> results) {
        Set<String> names = new TreeSet<>(results.keySet());
        names.removeIf(name -> results.get(name) != code);
        return names;
    }

    /** Sends a valid request for a key outside alice's prefix, or else an empty request. */
    private Status.Code call(Channel channel, String rpc) {
        for (KvMethod<?, ?> method : KvMethod.values()) {
            if (method.descriptor().getFullMethodName().equals(rpc)) {
                return call(channel, rpc, keyRequest(method, "secret"));
            }
        }
        if (rpc.equals(FlareLockGrpc.getAcquireMethod().getFullMethodName())) {
            return call(channel, rpc, lockRequest("secret-lock").setTimeoutMs(0).build());
        }
        if (rpc.startsWith(FlareLockGrpc.SERVICE_NAME)) {
            var lock = LockHandle.newBuilder().setName(copyFromUtf8("secret-lock"));
            return call(channel, rpc, lock.setLeaseId(UNKNOWN_LEASE).build());
        }
        return call(channel, rpc, Empty.getDefaultInstance());
    }

    private static AcquireLockRequest.Builder lockRequest(String name) {
        return AcquireLockRequest.newBuilder().setName(copyFromUtf8(name)).setTtlMs(600_000);
    }

    /** Sends one message, and returns OK at the first response or else the status of the call. */
    private static Status.Code call(Channel channel, String rpc, Message request) {
        CompletableFuture<Status.Code> result = new CompletableFuture<>();
        ClientCall<Message, Message> call =
                channel.newCall(
                        method(rpc), CallOptions.DEFAULT.withDeadlineAfter(30, TimeUnit.SECONDS));
        call.start(
                new ClientCall.Listener<>() {
                    @Override
                    public void onMessage(Message response) {
                        result.complete(OK);
                    }

                    @Override
                    public void onClose(Status status, Metadata trailers) {
                        result.complete(status.getCode());
                    }
                },
                new Metadata());
        call.request(1);
        call.sendMessage(request);
        call.halfClose();
        Status.Code code = result.join();
        call.cancel("done", null);
        return code;
    }

    private static MethodDescriptor<Message, Message> method(String rpc) {
        MethodDescriptor.Marshaller<Message> anyMessage =
                ProtoUtils.marshaller(Empty.getDefaultInstance());
        return MethodDescriptor.newBuilder(anyMessage, anyMessage)
                .setFullMethodName(rpc)
                .setType(MethodDescriptor.MethodType.BIDI_STREAMING)
                .build();
    }

    /** Builds a request without a region. A batch or a range starts within alice's prefix. */
    private Message keyRequest(KvMethod<?, ?> method, String lastKey) {
        var marshaller = (PrototypeMarshaller<?>) method.descriptor().getRequestMarshaller();
        Message.Builder request =
                ((Message) Objects.requireNonNull(marshaller.getMessagePrototype()))
                        .newBuilderForType();
        List<ByteString> keys = List.of(copyFromUtf8("app/a"), copyFromUtf8(lastKey));
        for (FieldDescriptor field : request.getDescriptorForType().getFields()) {
            Object value =
                    switch (field.getName()) {
                        case "key", "end_key" -> keys.getLast();
                        case "start_key" -> keys.getFirst();
                        case "keys" -> keys;
                        case "limit" -> 10;
                        case "ttl_ms" -> 60_000L;
                        case "expiry" -> ExpiryChange.newBuilder().setTtlMs(3_600_000).build();
                        case "lease_id" -> UNKNOWN_LEASE;
                        case "lease_ids" -> List.of(UNKNOWN_LEASE);
                        case "entries" ->
                                keys.stream()
                                        .map(key -> KeyValue.newBuilder().setKey(key).build())
                                        .toList();
                        case "operations" ->
                                keys.stream()
                                        .map(key ->
                                                CasOperation.newBuilder()
                                                        .setKey(key)
                                                        .setSwap(key)
                                                        .build())
                                        .toList();
                        case "request_id" ->
                                RequestId.newBuilder()
                                        .setClientId(nextId.getAndIncrement())
                                        .setSequence(1)
                                        .setLowestInFlight(1)
                                        .setSessionStartMs(System.currentTimeMillis())
                                        .build();
                        default -> null;
                    };
            if (value != null) {
                request.setField(field, value);
            }
        }
        return request.build();
    }

    private static RawGetRequest getOnBehalfOf(String user) {
        return RawGetRequest.newBuilder()
                .setKey(copyFromUtf8("secret"))
                .setContext(RegionContext.newBuilder().setOnBehalfOf(user))
                .build();
    }

    private void listRpcs() throws InvalidProtocolBufferException {
        for (var service :
                reflect(ServerReflectionRequest.newBuilder().setListServices(""))
                        .getListServicesResponse()
                        .getServiceList()) {
            FileDescriptorProto file =
                    FileDescriptorProto.parseFrom(
                            reflect(
                                            ServerReflectionRequest.newBuilder()
                                                    .setFileContainingSymbol(service.getName()))
                                    .getFileDescriptorResponse()
                                    .getFileDescriptorProto(0));
            for (var declared : file.getServiceList()) {
                for (var method : declared.getMethodList()) {
                    rpcs.add(file.getPackage() + "." + declared.getName() + "/" + method.getName());
                }
            }
        }
        // Reflection omits this second name of the Raft service.
        RaftGrpc.getServiceDescriptor()
                .getMethods()
                .forEach(method ->
                        rpcs.add(AccessRule.PD_RAFT_SERVICE + "/" + method.getBareMethodName()));
    }

    private ServerReflectionResponse reflect(ServerReflectionRequest.Builder request) {
        return ClientCalls.blockingUnaryCall(
                root,
                ServerReflectionGrpc.getServerReflectionInfoMethod(),
                CallOptions.DEFAULT,
                request.build());
    }

    private void startNode(Path dataDir, HostAndPort address) {
        AccessControl access =
                AccessControl.enabled(
                        Set.of(), () -> System.currentTimeMillis() + clockOffsetMs.get());
        TestCertificates.Identity identity = ca.node();
        ServerEnvironment environment =
                ServerEnvironment.DEFAULT
                        .withAccessControl(access)
                        .withCredentials(
                                identity.serverCredentials(), identity.channelCredentials());
        accessControls.add(access);
        nodes.add(
                CompletableFuture.supplyAsync(
                        () ->
                                NodeServer.start(
                                        new NodeDirectory(dataDir),
                                        ServerAddress.of(address),
                                        addresses,
                                        StoreOptions.defaults().withEnvironment(environment),
                                        PdOptions.defaults().withEnvironment(environment),
                                        _ -> {}),
                        task -> Thread.ofPlatform().daemon().start(task)));
    }

    private void createUser(String name, String adminPrefix) {
        auth.createRole(CreateRoleRequest.newBuilder().setRole(name).build());
        auth.grantPermission(
                GrantPermissionRequest.newBuilder()
                        .setRole(name)
                        .setGrant(
                                Grant.newBuilder()
                                        .setPrefix(copyFromUtf8(adminPrefix))
                                        .setPermission(Permission.PERMISSION_ADMIN))
                        .build());
        auth.createUser(CreateUserRequest.newBuilder().setUser(name).addRoles(name).build());
    }

    private String createToken(String user, long ttlMs) {
        String id = "%016x".formatted(nextId.getAndIncrement());
        String token = "flaredb_" + id + "_" + "5".repeat(64);
        auth.createToken(
                CreateTokenRequest.newBuilder()
                        .setUser(user)
                        .setTokenId(id)
                        .setSha256(
                                ByteString.copyFrom(
                                        Hashing.sha256().hashString(token, UTF_8).asBytes()))
                        .setTtlMs(ttlMs)
                        .build());
        return token;
    }

    private void revoke(String token) {
        String id = token.substring(token.indexOf('_') + 1, token.lastIndexOf('_'));
        auth.revokeToken(RevokeTokenRequest.newBuilder().setTokenId(id).build());
    }

    private Channel connect(int node, ChannelCredentials credentials) {
        ManagedChannel channel =
                Grpc.newChannelBuilder(addresses.get(node).toString(), credentials).build();
        channels.add(channel);
        return channel;
    }

    private static Channel withToken(Channel channel, String token) {
        return withHeader(channel, "authorization", "Bearer " + token);
    }

    private static Channel withHeader(Channel channel, String name, String value) {
        Metadata headers = new Metadata();
        headers.put(Metadata.Key.of(name, Metadata.ASCII_STRING_MARSHALLER), value);
        return ClientInterceptors.intercept(
                channel, MetadataUtils.newAttachHeadersInterceptor(headers));
    }

    private static void eventually(Runnable call) {
        await().pollInSameThread()
                .atMost(Duration.ofSeconds(60))
                .ignoreExceptions()
                .untilAsserted(call::run);
    }

    private static Set<String> names(String separatedBySpaces) {
        return Set.of(separatedBySpaces.strip().split("\\s+"));
    }
}
