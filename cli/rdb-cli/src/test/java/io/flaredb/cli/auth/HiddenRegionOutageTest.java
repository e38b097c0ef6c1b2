package io.flaredb.cli.auth;

import static com.google.protobuf.ByteString.copyFromUtf8;
import static io.flaredb.bytes.Bytes.utf8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.client.lease.Lease;
import io.flaredb.client.lease.LeaseId;
import io.flaredb.proto.kv.FlareKvGrpc;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.LeaseGrantRequest;
import io.flaredb.proto.kv.LeaseRevokeRequest;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.server.StoreServer;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A user who sees no boundary has leases in two regions, and one of them becomes unavailable. */
class HiddenRegionOutageTest {
    private static final Duration TTL = Duration.ofSeconds(10);
    private static final RegionContext GAP =
            RegionContext.newBuilder().setRegionEpoch(KvMethod.GAP_EPOCH).build();

    @Test
    void leasesOfTheOtherRegionAreRenewedAndRevoked(@TempDir Path directory) throws Exception {
        try (SecuredStores cluster = new SecuredStores(directory)) {
            StoreServer first = cluster.addStore("first", new SimpleMeterRegistry());
            FlareDb root = cluster.connect("root");
            root.auth().createUser("app");
            root.cluster().schedulers().forEach(each -> root.cluster().pauseScheduler(each.name()));
            long region = root.cluster().splitRegion(utf8("m"));
            StoreServer second = cluster.addStore("second", new SimpleMeterRegistry());
            root.cluster().addPeer(region, second.node().identity().storeId());
            var kv = FlareKvGrpc.newBlockingStub(cluster.channel(first.address(), "app"));
            FlareDb app = cluster.connect("app");
            app.leases().grantUnmanaged(TTL); // connects
            List<LeaseId> ids = List.of(grant(kv, "aaaaaaaa"), grant(kv, "zzzzzzzz"));
            List<Lease> leases =
                    ids.stream().map(app.leases().async()::keepAlive).toList().stream()
                            .map(CompletableFuture::join)
                            .toList();

            second.close();

            await().atMost(TTL.multipliedBy(6)).until(() -> !leases.getLast().isValid());
            assertThat(leases.getFirst().remaining()).isPositive();
            var revoke =
                    LeaseRevokeRequest.newBuilder()
                            .setContext(GAP)
                            .setLeaseId(ByteString.copyFrom(ids.getFirst().bytes().toByteArray()));
            assertThat(kv.leaseRevoke(revoke.build()).hasLeaseEnded()).isFalse();
        }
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
