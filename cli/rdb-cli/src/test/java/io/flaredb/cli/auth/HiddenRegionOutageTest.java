package io.flaredb.cli.auth;

import static com.google.protobuf.ByteString.copyFromUtf8;
import static io.flaredb.bytes.Bytes.utf8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowableOfType;
import static org.awaitility.Awaitility.await;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.WriteOutcome;
import io.flaredb.client.admin.Cluster;
import io.flaredb.client.auth.Permission;
import io.flaredb.client.lease.Lease;
import io.flaredb.client.lease.LeaseId;
import io.flaredb.client.lease.Leases;
import io.flaredb.proto.kv.FlareKvGrpc;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.LeaseGrantRequest;
import io.flaredb.proto.kv.LeaseRevokeRequest;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.proto.kv.RequestId;
import io.flaredb.proto.kv.ResolveWriteRequest;
import io.flaredb.server.StoreServer;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A user who sees no boundary uses two regions on two stores, and one of the stores stops. */
class HiddenRegionOutageTest {
    private static final Duration TTL = Duration.ofSeconds(10);
    private static final Bytes LEFT = utf8("app/a");
    private static final Bytes RIGHT = utf8("app/z");
    private static final RegionContext GAP =
            RegionContext.newBuilder().setRegionEpoch(KvMethod.GAP_EPOCH).build();

    private SecuredStores cluster;
    private StoreServer left;
    private StoreServer right;
    private FlareDb root;

    @BeforeEach
    void start(@TempDir Path directory) {
        cluster = new SecuredStores(directory);
        left = cluster.addStore("left", new SimpleMeterRegistry());
        root = cluster.connect("root");
        root.auth().createRole("writer");
        root.auth().grant("writer", Permission.WRITE, utf8("app/"));
        root.auth().createUser("writer", "writer");
        Cluster admin = root.cluster();
        admin.schedulers().forEach(each -> admin.pauseScheduler(each.name()));
        long region = admin.splitRegion(utf8("app/m"));
        right = cluster.addStore("right", new SimpleMeterRegistry());
        admin.addPeer(region, right.node().identity().storeId());
        admin.transferLeader(region, right.node().identity().storeId());
        admin.removePeer(region, left.node().identity().storeId());
    }

    @AfterEach
    void stop() throws Exception {
        cluster.close();
    }

    /** The stopped store also has the only replica of the gap's left neighbor. */
    @Test
    void leaseOfTheOtherRegionIsRenewedAndRevoked() {
        var kv = FlareKvGrpc.newBlockingStub(cluster.channel(right.address(), "writer"));
        Leases leases = cluster.connect("writer").leases();
        leases.grantUnmanaged(TTL); // connects
        LeaseId stoppedId = grant(kv, "AAAAAAAA");
        LeaseId runningId = grant(kv, "zzzzzzzz");
        CompletableFuture<Lease> renewedTogether = leases.async().keepAlive(stoppedId);
        Lease running = leases.keepAlive(runningId);
        Lease stopped = renewedTogether.join();

        left.close();

        await().atMost(TTL.multipliedBy(6)).until(() -> !stopped.isValid());
        assertThat(running.remaining()).isPositive();
        var revoke =
                LeaseRevokeRequest.newBuilder()
                        .setContext(GAP)
                        .setLeaseId(ByteString.copyFrom(runningId.bytes().toByteArray()));
        assertThat(kv.leaseRevoke(revoke.build()).hasLeaseEnded()).isFalse();
    }

    @Test
    void batchIsNotResolvedUntilAllItsRegionsHaveIt() {
        FlareDb writer = cluster.connect("writer", Duration.ofSeconds(3));
        await().ignoreExceptions().untilAsserted(() -> writer.raw().delete(LEFT)); // connects
        right.close();

        var unknown =
                catchThrowableOfType(
                        OutcomeUnknownException.class,
                        () -> writer.raw().batchPut(Map.of(LEFT, LEFT, RIGHT, RIGHT)));
        assertThatThrownBy(unknown::resolve).isInstanceOf(OutcomeUnknownException.class);

        cluster.addStore("right", new SimpleMeterRegistry());
        await().ignoreExceptions().until(() -> unknown.resolve() instanceof WriteOutcome.Written);
        assertThat(root.raw().batchGet(List.of(LEFT, RIGHT))).hasSize(2);
    }

    @Test
    void grantIsResolvedWhileAnotherRegionOfItsFirstByteIsDown() {
        var kv = FlareKvGrpc.newBlockingStub(cluster.channel(right.address(), "root"));
        var id =
                RequestId.newBuilder()
                        .setClientId(1)
                        .setSessionStartMs(System.currentTimeMillis())
                        .setSequence(1)
                        .setLowestInFlight(1);
        var grant =
                LeaseGrantRequest.newBuilder()
                        .setRequestId(id)
                        .setIdPrefix(copyFromUtf8("azzzzzzz"))
                        .setTtlMs(TTL.toMillis())
                        .build();
        ByteString lease = kv.leaseGrant(grant).getLeaseId();

        left.close();

        var resolve =
                ResolveWriteRequest.newBuilder()
                        .setRequestId(id)
                        .setKey(grant.getIdPrefix())
                        .setLease(true);
        assertThat(kv.resolveWrite(resolve.build()).getLeaseGrant().getLeaseId()).isEqualTo(lease);
    }

    private static LeaseId grant(FlareKvGrpc.FlareKvBlockingStub kv, String prefix) {
        var request =
                LeaseGrantRequest.newBuilder()
                        .setContext(GAP)
                        .setIdPrefix(copyFromUtf8(prefix))
                        .setTtlMs(TTL.toMillis());
        return new LeaseId(Bytes.wrap(kv.leaseGrant(request.build()).getLeaseId().toByteArray()));
    }
}
