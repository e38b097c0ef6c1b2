package io.flaredb.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.FlareDb;
import io.flaredb.client.VersionedValue;
import io.flaredb.client.internal.store.ClusterClient;
import io.flaredb.client.lease.LeaseId;
import io.flaredb.client.recipe.DistributedLock;
import io.flaredb.client.recipe.ElectedLeader;
import io.flaredb.client.recipe.Election;
import io.flaredb.client.recipe.HeldLock;
import io.flaredb.client.recipe.Leadership;
import io.flaredb.net.HostAndPort;
import io.flaredb.proto.kv.AcquireLockRequest;
import io.flaredb.proto.kv.AcquireLockResponse;
import io.flaredb.proto.kv.FlareLockGrpc;
import io.flaredb.proto.kv.LockHandle;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.server.InitialRegions;
import io.flaredb.server.StoreOptions;
import io.flaredb.server.StoreServer;
import io.flaredb.server.watch.WatchLimits;
import io.grpc.Channel;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInfo;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Calls {@code FlareLock} beside a Java client. No lease of {@link #TTL} expires in a test. */
@Timeout(120)
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@SuppressWarnings("NullAway.Init")
class LockRpcTest {
    private static final Duration TTL = Duration.ofHours(1);

    private final List<ManagedChannel> channels = new ArrayList<>();
    private Path directory;
    private LocalCluster cluster;
    private FlareDb db;
    private FlareLockGrpc.FlareLockBlockingStub locks;
    private Bytes name;

    @BeforeAll
    void start(@TempDir Path temporary) {
        directory = temporary;
        cluster =
                LocalCluster.start(
                        directory,
                        LocalCluster.DEFAULTS.withInitialRegions(new InitialRegions(1, List.of())));
        db = FlareDb.connect(cluster.placementAddress(), LocalCluster.CLIENT_OPTIONS);
        locks = FlareLockGrpc.newBlockingStub(connect(cluster.storeAddress()));
    }

    @AfterAll
    void stop() {
        channels.forEach(ManagedChannel::shutdownNow);
        db.close();
        cluster.close();
    }

    @BeforeEach
    void chooseName(TestInfo test) {
        name = Bytes.utf8(test.getDisplayName());
    }

    @Test
    void callersAndJavaClientsShareOneQueueWithIncreasingTokens() throws Exception {
        HeldLock first = javaLock().acquire();
        Future<AcquireLockResponse> second = enqueue(request());
        CompletableFuture<HeldLock> third = javaLock().async().acquire();
        awaitWaiters(2);
        Future<AcquireLockResponse> fourth = enqueue(request());
        Future<AcquireLockResponse> fifth = enqueue(request());

        first.close();
        assertThat(second.get().getToken()).isGreaterThan(first.token());
        assertThat(waiters()).isEqualTo(3);
        locks.release(second.get().getLock());
        assertThat(third.get().token()).isGreaterThan(second.get().getToken());
        third.get().close();
        assertThat(fourth.get().getToken()).isGreaterThan(third.get().token());
        assertThat(isHeld(fourth.get())).isTrue();
        assertThat(fifth).isNotDone();
        locks.release(fourth.get().getLock());
        assertThat(fifth.get().getToken()).isGreaterThan(fourth.get().getToken());
        assertThat(holder().version()).isEqualTo(fifth.get().getToken());
        assertThat(holder().value().toString()).containsPattern("lock [0-9a-f-]{36} gRPC");
    }

    @Test
    void timeoutReturnsNoLockAndLeavesTheQueue() {
        assertThat(locks.acquire(request().setTimeoutMs(0).build()).hasLock()).isTrue();

        assertThat(locks.acquire(request().setTimeoutMs(0).build()).hasLock()).isFalse();
        assertThat(locks.acquire(request().setTimeoutMs(200).build()).hasLock()).isFalse();
        assertThat(waiters()).isZero();
    }

    @Test
    void cancelledCallAndClosedConnectionLeaveTheQueue() throws Exception {
        HeldLock held = javaLock().acquire();
        Future<?> cancelled = enqueue(request());
        ManagedChannel closed = connect(cluster.storeAddress());
        var unused = enqueue(closed, request());
        Future<AcquireLockResponse> staying = enqueue(request());

        cancelled.cancel(true);
        closed.shutdownNow();

        awaitWaiters(1);
        held.close();
        assertThat(isHeld(staying.get())).isTrue();
    }

    @Test
    void lockThatIsAcquiredAfterTheCancellationIsReleased() throws Exception {
        HeldLock held = javaLock().acquire();
        var pd = List.of(HostAndPort.parse(cluster.placementAddress()));
        try (var client =
                ClusterClient.connect(
                        pd, InsecureChannelCredentials.create(), new ForwardingTest.NoRegions())) {
            // Its dependent stages never run, as if the cancellation were still queued.
            var cancellation =
                    new CompletableFuture<Void>() {
                        @Override
                        public boolean isDone() {
                            return true;
                        }
                    };
            var call =
                    client.newLocks()
                            .acquire(
                                    request().build(),
                                    RegionContext.getDefaultInstance(),
                                    "test",
                                    cancellation);
            awaitWaiters(1);

            held.close();

            assertThatThrownBy(call::get).hasMessageContaining("the call has ended");
            await().until(() -> db.cas().get(name).isEmpty());
        }
    }

    @Test
    void holderThatDoesNotRenewLosesTheLock() throws Exception {
        AcquireLockResponse frozen = locks.acquire(request().setTtlMs(3_000).build());

        try (HeldLock next = javaLock().acquire()) {
            assertThat(isHeld(frozen)).isFalse();
            locks.release(frozen.getLock());
            assertThat(holder().version()).isEqualTo(next.token());
        }
    }

    @Test
    void renewalRestartsTheTtl() {
        AcquireLockResponse held = locks.acquire(request().build());
        LeaseId lease = holder().lease().orElseThrow();

        await().until(() -> {
            Duration before = db.leases().inspect(lease, 0).orElseThrow().remaining();
            assertThat(isHeld(held)).isTrue();
            return db.leases().inspect(lease, 0).orElseThrow().remaining().compareTo(before) > 0;
        });
    }

    @Test
    void renewalReportsADeletedKeyAlthoughTheLeaseIsAlive() {
        AcquireLockResponse held = locks.acquire(request().build());

        db.cas().delete(name, held.getToken());

        assertThat(isHeld(held)).isFalse();
    }

    @Test
    void holderOutlivesItsStoreAndWaitersAreSentElsewhere() throws Exception {
        AcquireLockResponse held;
        Future<?> waiting;
        try (StoreServer gateway = startGateway("stopping", LocalCluster.DEFAULTS)) {
            ManagedChannel channel = connect(gateway.address().toString());
            held = FlareLockGrpc.newBlockingStub(channel).acquire(request().build());
            waiting = enqueue(channel, request());
        }

        assertThatThrownBy(waiting::get).hasMessageContainingAll("UNAVAILABLE", "shutting down");
        awaitWaiters(0);
        assertThat(isHeld(held)).isTrue();
        locks.release(held.getLock());
        assertThat(db.cas().get(name)).isEmpty();
    }

    @Test
    void storeThatCannotReachTheClusterFailsTheCall() {
        try (StoreServer gateway = startGateway("isolated", LocalCluster.DEFAULTS)) {
            var stub = FlareLockGrpc.newBlockingStub(connect(gateway.address().toString()));

            cluster.restart(() ->
                    assertThatThrownBy(() -> stub.acquire(request().build()))
                            .hasMessageContainingAll("UNAVAILABLE", "cannot acquire lock"));
        }
        locks = FlareLockGrpc.newBlockingStub(connect(cluster.storeAddress()));
        await().ignoreExceptions()
                .until(() -> locks.acquire(request().setTimeoutMs(0).build()).hasLock());
    }

    @Test
    void candidatesPublishTheirValuesWhenTheyLead() throws Exception {
        Election election = db.recipes().election(name, TTL);
        Leadership first = election.campaign(Bytes.utf8("java 1"));
        Future<AcquireLockResponse> second =
                enqueue(request().setValue(ByteString.copyFromUtf8("grpc")));
        CompletableFuture<Leadership> third = election.async().campaign(Bytes.utf8("java 2"));
        awaitWaiters(2);

        first.close();
        long token = second.get().getToken();
        assertThat(election.leader()).contains(new ElectedLeader(Bytes.utf8("grpc"), token));
        db.cas().put(name, token, Bytes.utf8("proclaimed"));
        assertThat(isHeld(second.get())).isTrue();

        locks.release(second.get().getLock());
        assertThat(third.get().token()).isGreaterThan(token);
        assertThat(holder().value()).isEqualTo(Bytes.utf8("java 2"));
    }

    @Test
    void storeBoundsItsWaitersAndStillServesTheHolder() throws Exception {
        AcquireLockResponse held = locks.acquire(request().build());
        StoreOptions options =
                LocalCluster.DEFAULTS.withWatchLimits(WatchLimits.DEFAULT.withMaxWatches(2));
        try (StoreServer gateway = startGateway("bounded", options)) {
            ManagedChannel channel = connect(gateway.address().toString());
            var stub = FlareLockGrpc.newBlockingStub(channel);
            Future<AcquireLockResponse> first = enqueue(channel, request());
            var unused = enqueue(channel, request());

            assertThatThrownBy(() -> stub.acquire(request().build()))
                    .hasMessageContainingAll(
                            "RESOURCE_EXHAUSTED", "the maximum for all callers is 2");

            assertThat(stub.renew(held.getLock()).getHeld()).isTrue();
            stub.release(held.getLock());
            assertThat(first.get().hasLock()).isTrue();
            assertThat(stub.acquire(request().setTimeoutMs(0).build()).hasLock()).isFalse();
        }
    }

    @Test
    void rejectsInvalidRequests() {
        assertThatThrownBy(() -> locks.acquire(request().clearName().build()))
                .hasMessageContainingAll("INVALID_ARGUMENT", "is 0 bytes");
        assertThatThrownBy(() -> locks.acquire(request().setTtlMs(999).build()))
                .hasMessageContainingAll("INVALID_ARGUMENT", "999");
        assertThatThrownBy(() ->
                        locks.release(LockHandle.newBuilder().setName(request().getName()).build()))
                .hasMessageContainingAll("INVALID_ARGUMENT", "lease");
    }

    private StoreServer startGateway(String subdirectory, StoreOptions options) {
        return StoreServer.start(
                directory.resolve(subdirectory),
                HostAndPort.parse("127.0.0.1:0"),
                List.of(HostAndPort.parse(cluster.placementAddress())),
                options,
                unused -> {});
    }

    private ManagedChannel connect(String address) {
        channels.add(Grpc.newChannelBuilder(address, InsecureChannelCredentials.create()).build());
        return channels.getLast();
    }

    private AcquireLockRequest.Builder request() {
        return AcquireLockRequest.newBuilder()
                .setName(ByteString.copyFrom(name.toByteArray()))
                .setTtlMs((int) TTL.toMillis());
    }

    private Future<AcquireLockResponse> enqueue(AcquireLockRequest.Builder request) {
        return enqueue(locks.getChannel(), request);
    }

    private Future<AcquireLockResponse> enqueue(
            Channel channel, AcquireLockRequest.Builder request) {
        long before = waiters();
        Future<AcquireLockResponse> call =
                FlareLockGrpc.newFutureStub(channel).acquire(request.build());
        awaitWaiters(before + 1);
        return call;
    }

    private DistributedLock javaLock() {
        return db.recipes().lock(name, TTL);
    }

    private boolean isHeld(AcquireLockResponse response) {
        return locks.renew(response.getLock()).getHeld();
    }

    private VersionedValue holder() {
        return db.cas().get(name).orElseThrow();
    }

    private KeyRange waiterKeys() {
        return KeyRange.startingWith(name.concat(Bytes.utf8("\0waiter/")));
    }

    private long waiters() {
        return db.cas().count(waiterKeys());
    }

    private void awaitWaiters(long count) {
        await().until(() -> waiters() == count);
    }
}
