package io.flaredb.server.region;

import static io.flaredb.server.DirectCalls.contextOf;
import static io.flaredb.server.DirectCalls.resultOf;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.proto.kv.CasPutRequest;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.LeaseGrantRequest;
import io.flaredb.proto.kv.LeaseReleaseRequest;
import io.flaredb.proto.kv.LeaseReleaseResponse;
import io.flaredb.proto.kv.LeaseRevokeRequest;
import io.flaredb.server.DirectCalls;
import io.flaredb.server.TestStores;
import io.flaredb.storage.cas.ExpiryChange;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Operations that wait while their replica loses the leadership and regains it. */
@Timeout(180)
class LeaderTenureTest {
    private static final List<Long> STORES = List.of(1L, 2L, 3L);
    private static final Bytes LEASE_PREFIX = Bytes.utf8("a-prefix");
    private static final Bytes KEY = Bytes.utf8("z");

    @TempDir Path dir;
    private TestStores stores;

    @BeforeEach
    void start() {
        stores = new TestStores(dir, 1, 2, 3);
        STORES.forEach(stores::start);
        stores.awaitStableLeader();
    }

    @AfterEach
    void stop() {
        stores.close();
    }

    @Test
    void entryOfAnEndedTenureHasNoEffectInTheNextOne() {
        LeaderTenure first = lead(KEY, 1).requireTenure();
        lead(KEY, 2);
        lead(KEY, 1);

        var put =
                first.propose(
                        new RaftCommand.Write(new Command.CasPut(KEY, KEY, ExpiryChange.KEEP)));

        assertThatThrownBy(() -> resultOf(put)).isInstanceOf(RegionException.class);
        assertThat(stores.node(1).engine().getVersioned(KEY)).isNull();
    }

    /** The release on the other leader cannot know of the write, which has passed its check. */
    @Test
    void writeDoesNotAttachAKeyAfterAnotherLeaderHasReleasedItsLease() {
        stores.awaitVoting();
        RegionPeer parent = lead(KEY, 1);
        stores.node(1).rangeChanges().split(parent, Bytes.utf8("m"), false).join();
        RegionPeer leases = lead(LEASE_PREFIX, 1);
        RegionPeer keys = lead(KEY, 1);
        ByteString lease = grant(leases);
        WriteBarrier.Hold hold = keys.proposer().barrier().newHold();
        hold.pauseWrites();
        var put =
                CasPutRequest.newBuilder()
                        .setContext(contextOf(keys))
                        .setKey(ByteString.copyFrom(KEY.unsafeArray()));
        put.getExpiryBuilder().setLeaseId(lease);
        var attached = send(keys, KvMethod.CAS_PUT, put.build());
        await().atMost(TestStores.DEADLINE)
                .until(() -> attached.isDone() || !keys.proposer().isIdle());
        assertThat(attached).isNotDone();

        RegionPeer successor = lead(KEY, 2);
        var revoke = LeaseRevokeRequest.newBuilder().setContext(contextOf(leases));
        assertThat(send(leases, KvMethod.LEASE_REVOKE, revoke.setLeaseId(lease).build()).join())
                .matches(response -> !response.hasRegionError());
        var release = LeaseReleaseRequest.newBuilder().setContext(contextOf(successor));
        release.setLeaseId(lease).setStartKey(successor.descriptor().getStartKey());
        await().atMost(TestStores.DEADLINE)
                .until(
                        () -> send(successor, KvMethod.LEASE_RELEASE, release.build()).join(),
                        LeaseReleaseResponse.getDefaultInstance()::equals);
        lead(KEY, 1);
        hold.end();

        assertThat(attached.join().getRegionError().hasNotLeader()).isTrue();
    }

    private ByteString grant(RegionPeer region) {
        var request =
                LeaseGrantRequest.newBuilder()
                        .setContext(contextOf(region))
                        .setIdPrefix(ByteString.copyFrom(LEASE_PREFIX.unsafeArray()))
                        .setTtlMs(600_000);
        return send(region, KvMethod.LEASE_GRANT, request.build()).join().getLeaseId();
    }

    private <Q, R> CompletableFuture<R> send(RegionPeer region, KvMethod<Q, R> method, Q request) {
        return DirectCalls.execute(
                stores.node(region.self().getStoreId()), method, request, DirectCalls.EMBEDDED);
    }

    /** Moves the leadership of a key's region to a store, and returns the replica there. */
    private RegionPeer lead(Bytes key, long store) {
        await().atMost(TestStores.DEADLINE).until(() -> tryLead(key, store));
        return replicaOf(key, store).orElseThrow();
    }

    private boolean tryLead(Bytes key, long store) {
        RegionPeer target = replicaOf(key, store).orElse(null);
        return target != null
                && STORES.stream()
                        .flatMap(each -> replicaOf(key, each).stream())
                        .filter(each -> each.isLeader() && each.id().equals(target.id()))
                        .anyMatch(leader -> DirectTransfers.tryTransfer(leader, target));
    }

    /** Ignores a replica that has not applied a split yet. */
    private Optional<RegionPeer> replicaOf(Bytes key, long store) {
        long version =
                stores.node(1).regions().stream()
                        .mapToLong(RegionPeer::epochVersion)
                        .max()
                        .orElse(0);
        return stores.node(store).regions().stream()
                .filter(each -> each.epochVersion() == version && each.range().contains(key))
                .findFirst();
    }
}
