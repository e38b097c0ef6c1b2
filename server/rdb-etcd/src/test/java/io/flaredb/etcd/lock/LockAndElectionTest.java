package io.flaredb.etcd.lock;

import static com.google.protobuf.ByteString.copyFromUtf8;
import static io.flaredb.etcd.EtcdRequests.delete;
import static io.flaredb.etcd.EtcdRequests.get;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.flaredb.etcd.EtcdRequests;
import io.flaredb.etcd.EtcdServer;
import io.flaredb.etcd.TestKeySpace;
import io.flaredb.etcd.mvcc.EtcdException;
import io.flaredb.etcd.mvcc.EtcdMemory;
import io.flaredb.etcd.proto.CampaignRequest;
import io.flaredb.etcd.proto.CampaignResponse;
import io.flaredb.etcd.proto.ElectionGrpc;
import io.flaredb.etcd.proto.LeaderKey;
import io.flaredb.etcd.proto.LeaderRequest;
import io.flaredb.etcd.proto.LeaseGrantRequest;
import io.flaredb.etcd.proto.LeaseRevokeRequest;
import io.flaredb.etcd.proto.LockGrpc;
import io.flaredb.etcd.proto.LockRequest;
import io.flaredb.etcd.proto.LockResponse;
import io.flaredb.etcd.proto.ProclaimRequest;
import io.flaredb.etcd.proto.ResignRequest;
import io.flaredb.etcd.proto.UnlockRequest;
import io.flaredb.etcd.request.EtcdRequestLimits;
import io.flaredb.etcd.service.CallBinder;
import io.flaredb.etcd.service.EtcdKvService;
import io.flaredb.etcd.service.EtcdLeaseService;
import io.flaredb.etcd.service.KeySpaceClient;
import io.flaredb.etcd.watch.EtcdWatchDispatcher;
import io.flaredb.etcd.watch.EtcdWatchLimits;
import io.flaredb.net.HostAndPort;
import io.flaredb.rpc.EventLoops;
import io.flaredb.rpc.RpcServer;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.rpc.memory.MemoryBudget;
import io.flaredb.runtime.HeapBudget;
import io.flaredb.server.StoreServer;
import io.grpc.ManagedChannel;
import io.grpc.Status;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The tests share a key space, in which each uses its own name. */
class LockAndElectionTest {
    private static final HostAndPort ANY_PORT = new HostAndPort("127.0.0.1", 0);

    @TempDir static Path directory;
    private static TestKeySpace keySpace;

    @BeforeAll
    static void start() {
        keySpace = new TestKeySpace(directory);
    }

    @AfterAll
    static void stop() {
        keySpace.close();
    }

    @Test
    void grantsALockInOrderAndSkipsContendersThatHaveLeft() throws Exception {
        var holder = result(lock(keySpace.channel(), "order", 0x10));
        var cancelled = lock(keySpace.channel(), "order", 0x11);
        var expired = lock(keySpace.channel(), "order", 0x12);
        var next = lock(keySpace.channel(), "order", 0x13);
        var last = lock(keySpace.channel(), "order", 0x14);

        cancelled.cancel(true);
        awaitKeys("order/11", 0);
        keySpace.leases().leaseRevoke(LeaseRevokeRequest.newBuilder().setID(0x12).build());
        assertThat(next).isNotDone();
        unlock(keySpace.channel(), holder);

        assertThat(result(next).getKey().toStringUtf8()).isEqualTo("order/13");
        assertThatThrownBy(() -> result(expired))
                .hasRootCauseMessage("UNKNOWN: mutex: session is expired");
        assertThat(last).isNotDone();
        unlock(keySpace.channel(), result(next));
        assertThat(result(last).getKey().toStringUtf8()).isEqualTo("order/14");
    }

    @Test
    void keepsTheKeyOfAWaiterWhenTheServerStops() throws Exception {
        var holder = result(lock(keySpace.channel(), "stop", 0x20));
        EtcdServer second =
                EtcdServer.start(keySpace.cluster().store(), EtcdServer.DEFAULT_NAME, ANY_PORT);
        ManagedChannel channel = TestKeySpace.connect(second.address());
        var interrupted = lock(channel, "stop", 0x21);
        var later = lock(keySpace.channel(), "stop", 0x22);

        second.close();

        assertThatThrownBy(() -> result(interrupted))
                .hasRootCauseMessage("UNAVAILABLE: etcdserver: server stopped");
        channel.shutdownNow();
        var retry = LockGrpc.newFutureStub(keySpace.channel()).lock(lockRequest("stop", 0x21));
        unlock(keySpace.channel(), holder);
        assertThat(result(retry).getKey().toStringUtf8()).isEqualTo("stop/21");
        assertThat(later).isNotDone();
    }

    @Test
    void rejectsWaitersBeyondTheLimitButStillUnlocks() throws Exception {
        StoreServer store = keySpace.cluster().store();
        var client =
                new KeySpaceClient(
                        store.node(),
                        EtcdServer.namespaceOf(EtcdServer.DEFAULT_NAME),
                        EtcdRequestLimits.DEFAULT,
                        false);
        var loops = new EventLoops();
        var binder =
                new CallBinder(loops::current, store.responseBudget(), EtcdRequestLimits.DEFAULT);
        var holder = result(lock(keySpace.channel(), "limit", 0x30));
        try (var watches =
                        new EtcdWatchDispatcher(
                                client,
                                store.node().watches().resources(),
                                EtcdWatchLimits.DEFAULT,
                                () -> false);
                var runner =
                        new RecipeRunner(
                                new EtcdKvService(client, binder, EtcdMemory.PAGES),
                                new EtcdLeaseService(client, binder),
                                watches,
                                new MemoryBudget(HeapBudget.ETCD_LOCKS, 5_000),
                                new MemoryBudget(HeapBudget.ETCD_LOCKS, 10_000));
                var server =
                        RpcServer.start(
                                ANY_PORT,
                                store.options().environment(),
                                List.of(
                                        new EtcdLockService(runner),
                                        new EtcdElectionService(runner)),
                                Duration.ofSeconds(1),
                                loops)) {
            ManagedChannel channel = TestKeySpace.connect(server.address());
            var waiter = lock(channel, "limit", 0x31);

            assertThatThrownBy(() ->
                            result(LockGrpc.newFutureStub(channel).lock(lockRequest("limit", 0))))
                    .hasRootCauseMessage("RESOURCE_EXHAUSTED: etcdserver: too many requests");
            unlock(channel, holder);
            assertThat(result(waiter).getKey().toStringUtf8()).isEqualTo("limit/31");

            // A stored value counts while a call holds it.
            keySpace.kv().put(EtcdRequests.put("large/1", "v".repeat(10_000)).build());
            assertThatThrownBy(() ->
                            result(
                                    ElectionGrpc.newFutureStub(channel)
                                            .leader(
                                                    LeaderRequest.newBuilder()
                                                            .setName(copyFromUtf8("large"))
                                                            .build())))
                    .hasMessageContaining("too many requests");
            channel.shutdownNow();
        }
    }

    /** A late attempt could release the next lock of the same lease, which has the same key. */
    @Test
    void cancelledUnlockStartsNoAttempt() throws Exception {
        var holder = result(lock(keySpace.channel(), "cancel", 0x38));
        var request = UnlockRequest.newBuilder().setKey(holder.getKey()).build();

        assertIsCancelled(call -> EtcdLockService.unlock(request, call));

        awaitKeys("cancel/38", 1);
    }

    @Test
    void cancelledResignAndProclaimStartNoAttempt() throws Exception {
        LeaderKey leader = result(campaign("resign", 0x39, "first")).getLeader();
        var proclamation = ProclaimRequest.newBuilder().setLeader(leader).build();
        var resignation = ResignRequest.newBuilder().setLeader(leader).build();

        assertIsCancelled(call -> EtcdElectionService.proclaim(proclamation, call));
        assertIsCancelled(call -> EtcdElectionService.resign(resignation, call));

        assertThat(EtcdRequests.entries(keySpace.kv().range(get("resign/39").build()).getKvsList()))
                .containsExactly("resign/39=first");
    }

    @Test
    void cancelledLockReleasesAFreeLockButNotOneThatItsLeaseAlreadyHolds() throws Exception {
        result(lock(keySpace.channel(), "held", 0x3a));

        assertIsCancelled(call -> EtcdLockService.lock(lockRequest("free", 0x3a), call));
        assertIsCancelled(call -> EtcdLockService.lock(lockRequest("held", 0x3a), call));

        assertThat(keySpace.kv().range(get("free/3a").build()).getCount()).isZero();
        assertThat(keySpace.kv().range(get("held/3a").build()).getCount()).isOne();
    }

    @Test
    void lateCleanupOfACancelledWaitSparesTheNextLockOfItsLease() throws Exception {
        var holder = result(lock(keySpace.channel(), "late", 0x3b));
        keySpace.leases()
                .leaseGrant(LeaseGrantRequest.newBuilder().setID(0x3c).setTTL(600).build());
        try (var watches = newDispatcher()) {
            RecipeCall call = newCall(watches);
            var queue = new ContenderQueue(call, copyFromUtf8("late"));
            var cancelled = queue.join(0x3c, copyFromUtf8(""));
            call.abort(Status.CANCELLED);
            unlock(keySpace.channel(), holder);
            result(LockGrpc.newFutureStub(keySpace.channel()).lock(lockRequest("late", 0x3c)));

            assertThatThrownBy(() -> queue.awaitTurn(cancelled)).isInstanceOf(EtcdException.class);
        }

        assertThat(keySpace.kv().range(get("late/3c").build()).getCount()).isOne();
    }

    private static void assertIsCancelled(Consumer<RecipeCall> method) {
        try (var watches = newDispatcher()) {
            RecipeCall call = newCall(watches);
            call.abort(Status.CANCELLED);
            assertThatThrownBy(() -> method.accept(call)).isInstanceOf(EtcdException.class);
        }
    }

    private static KeySpaceClient newClient() {
        return new KeySpaceClient(
                keySpace.cluster().store().node(),
                EtcdServer.namespaceOf(EtcdServer.DEFAULT_NAME),
                EtcdRequestLimits.DEFAULT,
                false);
    }

    private static EtcdWatchDispatcher newDispatcher() {
        return new EtcdWatchDispatcher(
                newClient(),
                keySpace.cluster().store().node().watches().resources(),
                EtcdWatchLimits.DEFAULT,
                () -> false);
    }

    private static RecipeCall newCall(EtcdWatchDispatcher watches) {
        var binder =
                new CallBinder(
                        new EventLoops()::current,
                        keySpace.cluster().store().responseBudget(),
                        EtcdRequestLimits.DEFAULT);
        return new RecipeCall(
                new EtcdKvService(newClient(), binder, EtcdMemory.PAGES),
                new EtcdLeaseService(newClient(), binder),
                watches,
                CallerIdentity.current(),
                "EtcdLock",
                new MemoryBudget(HeapBudget.ETCD_LOCKS, 1));
    }

    @Test
    void observesEachLeaderAndItsProclamations() throws Exception {
        var election = ElectionGrpc.newFutureStub(keySpace.channel());
        var name = LeaderRequest.newBuilder().setName(copyFromUtf8("vote")).build();
        assertThatThrownBy(() -> result(election.leader(name)))
                .hasRootCauseMessage("UNKNOWN: election: no leader");
        var observed =
                ElectionGrpc.newBlockingStub(keySpace.channel())
                        .withDeadlineAfter(1, TimeUnit.MINUTES)
                        .observe(name);
        LeaderKey first = result(campaign("vote", 0x40, "a")).getLeader();
        var second = campaign("vote", 0x41, "b");
        assertThat(observed.next().getKv().getValue().toStringUtf8()).isEqualTo("a");

        var proclaim =
                ProclaimRequest.newBuilder().setLeader(first).setValue(copyFromUtf8("a2")).build();
        result(election.proclaim(proclaim));
        assertThat(observed.next().getKv().getValue().toStringUtf8()).isEqualTo("a2");
        assertThat(second).isNotDone();
        result(election.resign(ResignRequest.newBuilder().setLeader(first).build()));

        assertThat(observed.next().getKv().getValue().toStringUtf8()).isEqualTo("b");
        assertThat(result(election.leader(name)).getKv().getKey())
                .isEqualTo(result(second).getLeader().getKey());
        assertThatThrownBy(() -> result(election.proclaim(proclaim)))
                .hasRootCauseMessage("UNKNOWN: election: not leader");
    }

    @Test
    void doesNotElectACandidateWhoseKeyIsGone() throws Exception {
        result(campaign("gone", 0x50, "a"));
        var candidate = campaign("gone", 0x51, "b");

        keySpace.kv().deleteRange(delete("gone/", "gone0").build());

        assertThatThrownBy(() -> result(candidate))
                .hasRootCauseMessage("UNKNOWN: election: not leader");
    }

    /** Grants a lease, and returns once its key is in the queue. */
    private static Future<LockResponse> lock(ManagedChannel channel, String name, long lease) {
        return contend(
                name, lease, () -> LockGrpc.newFutureStub(channel).lock(lockRequest(name, lease)));
    }

    private static Future<CampaignResponse> campaign(String name, long lease, String value) {
        var request =
                CampaignRequest.newBuilder()
                        .setName(copyFromUtf8(name))
                        .setLease(lease)
                        .setValue(copyFromUtf8(value));
        return contend(
                name,
                lease,
                () -> ElectionGrpc.newFutureStub(keySpace.channel()).campaign(request.build()));
    }

    private static <R> Future<R> contend(String name, long lease, Supplier<Future<R>> call) {
        keySpace.leases()
                .leaseGrant(LeaseGrantRequest.newBuilder().setID(lease).setTTL(600).build());
        Future<R> response = call.get();
        awaitKeys(name + "/" + Long.toHexString(lease), 1);
        return response;
    }

    private static LockRequest lockRequest(String name, long lease) {
        return LockRequest.newBuilder().setName(copyFromUtf8(name)).setLease(lease).build();
    }

    private static void unlock(ManagedChannel channel, LockResponse held) throws Exception {
        result(
                LockGrpc.newFutureStub(channel)
                        .unlock(UnlockRequest.newBuilder().setKey(held.getKey()).build()));
    }

    private static void awaitKeys(String key, int count) {
        await().pollInterval(Duration.ofMillis(5))
                .atMost(Duration.ofSeconds(30))
                .until(() -> keySpace.kv().range(get(key).build()).getCount() == count);
    }

    private static <R> R result(Future<R> response) throws Exception {
        return response.get(30, TimeUnit.SECONDS);
    }
}
