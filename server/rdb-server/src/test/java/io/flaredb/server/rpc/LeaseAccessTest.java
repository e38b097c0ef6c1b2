package io.flaredb.server.rpc;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.flaredb.proto.auth.AccessPolicy;
import io.flaredb.proto.auth.Permission;
import io.flaredb.proto.kv.CasIncrementRequest;
import io.flaredb.proto.kv.CasPutRequest;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.LeaseGetRequest;
import io.flaredb.proto.kv.LeaseGrantRequest;
import io.flaredb.proto.kv.LeaseKeepAliveRequest;
import io.flaredb.proto.kv.LeaseKeysRequest;
import io.flaredb.proto.kv.LeaseListRequest;
import io.flaredb.proto.kv.LeaseReleaseRequest;
import io.flaredb.proto.kv.LeaseRevokeRequest;
import io.flaredb.proto.kv.LeaseRevokeResponse;
import io.flaredb.proto.kv.ListedLease;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.proto.kv.RequestId;
import io.flaredb.proto.kv.ResolveWriteRequest;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.auth.AccessControl;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.server.DirectCalls;
import io.flaredb.server.FakeClusterClient;
import io.flaredb.server.FakePdClient;
import io.flaredb.server.StoreNode;
import io.flaredb.server.TestStores;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests the authorization, validation and metrics of the lease RPCs. */
@Timeout(60)
class LeaseAccessTest {
    private static final ByteString PREFIX = ByteString.fromHex("70feed0000000001");

    @TempDir Path dataDir;
    private final MeterRegistry meters = new SimpleMeterRegistry();
    private StoreNode node;
    private RegionContext context;

    @BeforeEach
    void start() {
        AccessControl access = AccessControl.enabled(Set.of(), System::currentTimeMillis);
        node =
                StoreNode.open(
                        dataDir,
                        TestStores.DEFAULTS.withEnvironment(
                                ServerEnvironment.DEFAULT
                                        .withAccessControl(access)
                                        .withMeterRegistry(meters)),
                        _ -> {});
        node.join(new FakePdClient(), FakeClusterClient.of(node), "127.0.0.1:1");
        node.start();
        assertThat(node.awaitLeaders(Duration.ofSeconds(30))).isTrue();
        context = DirectCalls.contextOf(node.regions().iterator().next());
        // Each user may access the keys that start with its name.
        AccessPolicy.Builder policy = AccessPolicy.newBuilder().setRevision(1);
        for (String user : List.of("alice", "bob")) {
            policy.addUsersBuilder().setName(user).addRoles(user);
            policy.addRolesBuilder()
                    .setName(user)
                    .addGrantsBuilder()
                    .setPrefix(ByteString.copyFromUtf8(user))
                    .setPermission(Permission.PERMISSION_ADMIN);
        }
        access.update(policy.build());
    }

    @AfterEach
    void stop() {
        node.close();
    }

    private <Q, R> R call(String user, KvMethod<Q, R> method, Q request) {
        return DirectCalls.execute(node, method, request, () -> CallerIdentity.user(user)).join();
    }

    private static RequestId id(long sequence) {
        return RequestId.newBuilder()
                .setClientId(1)
                .setSessionStartMs(1)
                .setSequence(sequence)
                .build();
    }

    private LeaseGrantRequest.Builder grantRequest() {
        return LeaseGrantRequest.newBuilder()
                .setContext(context)
                .setRequestId(id(1))
                .setIdPrefix(PREFIX)
                .setTtlMs(600_000);
    }

    private ByteString grantToAlice() {
        return call("alice", KvMethod.LEASE_GRANT, grantRequest().build()).getLeaseId();
    }

    private List<Runnable> ownerCalls(String user, ByteString lease) {
        return List.of(
                () ->
                        assertThat(
                                        call(
                                                        user,
                                                        KvMethod.LEASE_KEEP_ALIVE,
                                                        LeaseKeepAliveRequest.newBuilder()
                                                                .setContext(context)
                                                                .addLeaseIds(lease)
                                                                .build())
                                                .getTtlMsList())
                                .containsExactly(600_000L),
                () ->
                        assertThat(
                                        call(
                                                        user,
                                                        KvMethod.LEASE_GET,
                                                        LeaseGetRequest.newBuilder()
                                                                .setContext(context)
                                                                .addLeaseIds(lease)
                                                                .build())
                                                .getLeases(0)
                                                .getOwner())
                                .isEqualTo("alice"),
                () ->
                        assertThat(
                                        call(
                                                user,
                                                KvMethod.LEASE_REVOKE,
                                                LeaseRevokeRequest.newBuilder()
                                                        .setContext(context)
                                                        .setLeaseId(lease)
                                                        .build()))
                                .isEqualTo(LeaseRevokeResponse.getDefaultInstance()));
    }

    private void attach(String user, String key, ByteString lease) {
        var request =
                CasPutRequest.newBuilder().setContext(context).setKey(ByteString.copyFromUtf8(key));
        request.getExpiryBuilder().setLeaseId(lease);
        assertThat(call(user, KvMethod.CAS_PUT, request.build()).getVersion()).isPositive();
    }

    private List<String> keys(String user, ByteString lease) {
        return call(
                        user,
                        KvMethod.LEASE_KEYS,
                        LeaseKeysRequest.newBuilder().setContext(context).setLeaseId(lease).build())
                .getKeysList()
                .stream()
                .map(ByteString::toStringUtf8)
                .toList();
    }

    @ParameterizedTest
    @ValueSource(strings = {"alice", "root"})
    void onlyTheOwnerOrAnAdministratorMayRenewReadAndRevoke(String permitted) {
        ByteString lease = grantToAlice();
        for (Runnable call : ownerCalls("bob", lease)) {
            assertThatThrownBy(call::run)
                    .hasMessageContaining(
                            "PERMISSION_DENIED: user \"bob\" does not own the lease 70feed0000000001");
        }
        assertThat(meters.get("flaredb.leases").gauge().value()).isOne();

        ownerCalls(permitted, lease).forEach(Runnable::run);
        assertThat(meters.get("flaredb.leases").gauge().value()).isZero();
        for (String event : List.of("granted", "renewed", "revoked")) {
            assertThat(meters.get("flaredb.lease.events").tag("event", event).counter().count())
                    .as(event)
                    .isOne();
        }
    }

    @Test
    void listingExaminesABoundedNumberOfLeasesPerRequest() {
        var grant =
                grantRequest()
                        .clearRequestId()
                        .setIdPrefix(ByteString.copyFromUtf8("prefix-0"))
                        .build();
        for (int batch = 0; batch < 10; batch++) {
            Stream.generate(() ->
                            DirectCalls.execute(
                                    node,
                                    KvMethod.LEASE_GRANT,
                                    grant,
                                    () -> CallerIdentity.user("bob")))
                    .limit(100)
                    .toList()
                    .forEach(CompletableFuture::join);
        }
        ByteString lease = grantToAlice();
        var list = LeaseListRequest.newBuilder().setContext(context).setOwner("alice");

        var first = call("root", KvMethod.LEASE_LIST, list.build());
        var second =
                call("root", KvMethod.LEASE_LIST, list.setStartKey(first.getResumeKey()).build());

        assertThat(first.getLeasesList()).isEmpty();
        assertThat(second.getLeasesList()).map(ListedLease::getLeaseId).containsExactly(lease);
        assertThat(second.hasResumeKey()).isFalse();
    }

    @Test
    void anyUserMayAttachAndListOnlyItsPermittedKeys() {
        ByteString lease = grantToAlice();
        attach("alice", "alice/1", lease);
        attach("bob", "bob/1", lease);
        assertThatThrownBy(() -> attach("bob", "alice/2", lease))
                .hasMessageContaining("PERMISSION_DENIED");
        call(
                "bob",
                KvMethod.LEASE_RELEASE,
                LeaseReleaseRequest.newBuilder().setContext(context).setLeaseId(lease).build());

        assertThat(keys("alice", lease)).containsExactly("alice/1");
        assertThat(keys("root", lease)).containsExactly("alice/1", "bob/1");
        assertThatThrownBy(() -> keys("mallory", lease)).hasMessageContaining("UNAUTHENTICATED");
    }

    @Test
    void keyRangesOfALeaseShowOnlyWhatItsOwnerMayRead() {
        ByteString lease = grantToAlice();
        attach("alice", "alice/1", lease);
        attach("bob", "bob/1", lease);
        var get =
                LeaseGetRequest.newBuilder()
                        .setContext(context)
                        .addLeaseIds(lease)
                        .setWithKeyRanges(true);

        assertThat(
                        call("alice", KvMethod.LEASE_GET, get.build())
                                .getLeases(0)
                                .getKeyRanges()
                                .getRangesList())
                .singleElement()
                .matches(range -> range.getStartKey().toStringUtf8().startsWith("alice"));
        assertThatThrownBy(() -> call("alice", KvMethod.LEASE_GET, get.addLeaseIds(lease).build()))
                .hasMessageContaining("with key ranges, the maximum is 1");
    }

    @Test
    void leaseFlagResolvesAGrantButRevealsNoResultOfAKey() {
        ByteString lease = grantToAlice();
        call(
                "alice",
                KvMethod.CAS_INCREMENT,
                CasIncrementRequest.newBuilder()
                        .setContext(context)
                        .setRequestId(id(2))
                        .setKey(ByteString.copyFromUtf8("alice/n"))
                        .build());
        var resolve =
                ResolveWriteRequest.newBuilder().setContext(context).setKey(PREFIX).setLease(true);

        assertThat(
                        call("alice", KvMethod.RESOLVE_WRITE, resolve.setRequestId(id(1)).build())
                                .getLeaseGrant()
                                .getLeaseId())
                .isEqualTo(lease);
        assertThat(call("bob", KvMethod.RESOLVE_WRITE, resolve.build()).hasNotApplied()).isTrue();
        assertThatThrownBy(() ->
                        call("alice", KvMethod.RESOLVE_WRITE, resolve.setRequestId(id(2)).build()))
                .hasMessageContaining("INVALID_ARGUMENT");
    }

    @Test
    void rejectsInvalidInput() {
        for (var request :
                List.of(
                        grantRequest().setTtlMs(999),
                        grantRequest().setTtlMs(-1),
                        grantRequest().clearIdPrefix())) {
            assertThatThrownBy(() -> call("alice", KvMethod.LEASE_GRANT, request.build()))
                    .hasMessageContaining("INVALID_ARGUMENT");
        }
        for (Runnable call : ownerCalls("alice", PREFIX)) {
            assertThatThrownBy(call::run)
                    .hasMessageContaining("INVALID_ARGUMENT: lease ID is 8 bytes");
        }
        assertThat(meters.get("flaredb.leases").gauge().value()).isZero();
    }
}
