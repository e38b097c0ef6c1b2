package io.flaredb.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import com.google.common.reflect.Reflection;
import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.Expiry;
import io.flaredb.client.FlareDb;
import io.flaredb.client.VersionedValue;
import io.flaredb.client.internal.remote.RemoteBackend;
import io.flaredb.client.internal.spi.Backend;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.client.internal.spi.KvWrite;
import io.flaredb.client.internal.transport.ClientIdentity;
import io.flaredb.client.internal.transport.ClientThreads;
import io.flaredb.client.lease.LeaseId;
import io.flaredb.client.metrics.ClientMetrics;
import io.flaredb.client.recipe.DistributedLock;
import io.flaredb.client.recipe.ElectedLeader;
import io.flaredb.client.recipe.Election;
import io.flaredb.client.recipe.HeldLock;
import io.flaredb.client.recipe.Leadership;
import io.flaredb.net.HostAndPort;
import io.flaredb.net.flow.Timer;
import io.flaredb.proto.kv.AcquireLockRequest;
import io.flaredb.proto.kv.AcquireLockResponse;
import io.flaredb.proto.kv.FlareLockGrpc;
import io.flaredb.proto.kv.LockHandle;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.proto.kv.RenewLockResponse;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.server.InitialRegions;
import io.flaredb.server.StoreOptions;
import io.flaredb.server.StoreServer;
import io.flaredb.server.cluster.BackendClusterClient;
import io.flaredb.server.cluster.ClusterClient;
import io.flaredb.server.cluster.DelegatedLocks;
import io.flaredb.server.proxy.KvProxy;
import io.flaredb.server.proxy.LockProxy;
import io.flaredb.server.request.RequestFailure;
import io.flaredb.server.request.Responder;
import io.grpc.Channel;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.function.IntFunction;
import java.util.stream.IntStream;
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
        await().ignoreExceptions() // the first attempt may take longer
                .until(() -> !locks.acquire(request().setTimeoutMs(200).build()).hasLock());
        awaitWaiters(0);
    }

    @Test
    void cancelledCallAndClosedConnectionLeaveTheQueue() throws Exception {
        HeldLock held = javaLock().acquire();
        Future<?> cancelled = enqueue(request());
        ManagedChannel closed = connect(cluster.storeAddress());
        var _ = enqueue(closed, request());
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
            var call = acquire(client.newLocks(), request(), cancellation);
            awaitWaiters(1);

            held.close();

            assertThatThrownBy(call::get).hasMessageContaining("stopped waiting for lock");
            await().until(() -> db.cas().get(name).isEmpty());
        }
    }

    @Test
    void valuesOfWaitersDoNotUseTheConnectionForRenewals() throws Exception {
        Timer timer = new Timer("test-timer");
        Backend remote = remoteBackend(timer);
        Set<String> used = ConcurrentHashMap.newKeySet();
        Backend recording =
                Reflection.newProxy(
                        Backend.class,
                        (proxy, method, arguments) -> {
                            used.add(method.getName());
                            return method.invoke(remote, arguments);
                        });
        try (var client =
                new BackendClusterClient(recording, new ForwardingTest.NoRegions(), timer)) {
            assertThat(
                            acquire(client.newLocks(), request(), new CompletableFuture<>())
                                    .get()
                                    .hasLock())
                    .isTrue();
        }

        assertThat(used).contains("watches").doesNotContain("lockWatches");
    }

    @Test
    void candidateKeepsItsValueBehindACallThatGotTheLockTooLate() throws Exception {
        Timer timer = new Timer("test-timer");
        Backend remote = remoteBackend(timer);
        CompletableFuture<Void> timedOut = new CompletableFuture<>();
        Backend slow =
                Reflection.newProxy(
                        Backend.class,
                        (_, method, arguments) -> {
                            Object result = method.invoke(remote, arguments);
                            return result instanceof KvSender kv
                                    ? delayingPuts(kv, timedOut)
                                    : result;
                        });
        try (var client = new BackendClusterClient(slow, new ForwardingTest.NoRegions(), timer)) {
            DelegatedLocks store = client.newLocks();
            var late = acquire(store, request().setTimeoutMs(0), new CompletableFuture<>());
            await().until(() -> db.cas().get(name).isPresent());
            var candidate = request().setValue(ByteString.copyFromUtf8("value"));
            var next = acquire(store, candidate, new CompletableFuture<>());
            awaitWaiters(1);
            assertThatThrownBy(late::get).hasMessageContaining("has not responded");

            timedOut.complete(null);

            assertThat(next.get().getToken()).isEqualTo(holder().version());
            assertThat(holder().value()).isEqualTo(Bytes.utf8("value"));
        }
    }

    /** Withholds the responses to the puts of the holder's key. */
    private KvSender delayingPuts(KvSender kv, CompletableFuture<Void> end) {
        return Reflection.newProxy(
                KvSender.class,
                (_, method, arguments) -> {
                    Object result = method.invoke(kv, arguments);
                    return method.getName().equals("write")
                                    && arguments[0] instanceof KvWrite<?, ?, ?> write
                                    && write.keys().equals(List.of(name))
                            ? end.thenCompose(_ -> (CompletableFuture<?>) result)
                            : result;
                });
    }

    private Backend remoteBackend(Timer timer) {
        return new RemoteBackend(
                cluster.placementAddress(),
                /* endpointsOnly= */ false,
                new ClientIdentity(InsecureChannelCredentials.create(), null, "test"),
                ClientMetrics.NONE,
                ClientThreads.unshared(null),
                timer);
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
    void renewalReportsAnOverwrittenKeyAlthoughItKeepsTheLease() {
        AcquireLockResponse held = locks.acquire(request().build());
        LeaseId lease = holder().lease().orElseThrow();

        db.cas().put(name, Bytes.utf8("overwritten"), Expiry.keep());

        assertThat(holder().lease()).contains(lease);
        assertThat(isHeld(held)).isFalse();
    }

    @Test
    void unrelatedKeysInTheRangeOfTheQueueDoNotBlockIt() throws Exception {
        HeldLock held = javaLock().acquire();
        putKeys(600, i -> "\0a" + i);
        Future<AcquireLockResponse> waiting = enqueue(request());

        db.cas().delete(name, held.token()); // without a handoff, only the view shows a free lock

        assertThat(isHeld(waiting.get(30, TimeUnit.SECONDS))).isTrue();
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
    void timeoutEndsTheCallWhileTheClusterDoesNotRespond() {
        try (StoreServer gateway = startGateway("waiting", LocalCluster.DEFAULTS)) {
            var stub = FlareLockGrpc.newBlockingStub(connect(gateway.address().toString()));
            AcquireLockRequest timed = request().setTimeoutMs(1).build();

            cluster.restart(() ->
                    assertThatThrownBy(() -> stub.acquire(timed))
                            .hasMessageContainingAll(
                                    "UNAVAILABLE", "has not responded within 301 ms"));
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
        LockHandle proclaimed =
                second.get().getLock().toBuilder().setToken(holder().version()).build();
        assertThat(locks.renew(proclaimed).getHeld()).isTrue();

        locks.release(second.get().getLock());
        assertThat(third.get().token()).isGreaterThan(token);
        assertThat(holder().value()).isEqualTo(Bytes.utf8("java 2"));
    }

    @Test
    void storeBoundsTheMemoryOfCallsAndStillServesTheHolder() throws Exception {
        LockHandle held = locks.acquire(request().build()).getLock();
        try (var store = new SmallStore()) {
            List<CompletableFuture<AcquireLockResponse>> calls = new ArrayList<>();
            for (String user : List.of("alice", "alice", "alice", "bob")) {
                calls.add(store.acquire(user, request()));
                awaitWaiters(calls.size());
                if (calls.size() == 3) {
                    assertThatThrownBy(store.acquire("alice", request())::get)
                            .hasMessageContainingAll("RESOURCE_EXHAUSTED", "too many calls");
                }
            }
            assertThatThrownBy(store.acquire("carol", request())::get)
                    .hasMessageContainingAll("RESOURCE_EXHAUSTED", "the maximum is 48000 bytes");

            var renewal = new Result<RenewLockResponse>();
            store.locks.renew(held, () -> CallerIdentity.user("alice"), renewal);
            assertThat(renewal.get().getHeld()).isTrue();
            locks.release(held);
            assertThat(calls.getFirst().get().hasLock()).isTrue();
            assertThat(store.acquire("alice", request().setTimeoutMs(0)).get().hasLock()).isFalse();
        }
    }

    @Test
    void valueThatExceedsTheMemoryOfCallsIsServedAloneAndNotKeptInTheView() throws Exception {
        HeldLock held = javaLock().acquire();
        var large = request().setValue(ByteString.copyFrom(new byte[100_000]));
        try (var store = new SmallStore()) {
            Future<AcquireLockResponse> first = store.acquire("alice", large);
            awaitWaiters(1);
            assertThatThrownBy(store.acquire("bob", large)::get)
                    .hasMessageContaining("RESOURCE_EXHAUSTED");

            held.close();

            assertThat(isHeld(first.get())).isTrue();
        }
    }

    @Test
    void forgedWaitersThatExceedTheUsersMemoryForViewsFailTheCall() throws Exception {
        HeldLock held = javaLock().acquire();
        // About 21,000 bytes fit the store but not the user. The keys that follow are no waiters,
        // so the window starts at the front.
        int forged = 21_000 / (128 + name.size() + 57);
        putKeys(forged, i -> "\0waiter/%016x-%032x".formatted(0, i + 1));
        putKeys(4, i -> "\0waiter/%016x.%d".formatted(0, i));
        try (var store = new SmallStore()) {
            assertThatThrownBy(() -> store.acquire("alice", request()).get(30, TimeUnit.SECONDS))
                    .hasMessageContainingAll("RESOURCE_EXHAUSTED", "too many keys");
            awaitWaiters(forged + 4);

            // The failed view has freed its memory, and unrelated keys need none.
            db.cas().deleteRange(waiterKeys());
            putKeys(600, i -> "\0a" + i);
            Future<AcquireLockResponse> waiting = store.acquire("alice", request());
            awaitWaiters(1);
            held.close();
            assertThat(isHeld(waiting.get())).isTrue();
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

    /** Has the memory for four calls, and 24,000 bytes for views. */
    private final class SmallStore implements AutoCloseable {
        private final ClusterClient client =
                ClusterClient.connect(
                        List.of(HostAndPort.parse(cluster.placementAddress())),
                        InsecureChannelCredentials.create(),
                        new ForwardingTest.NoRegions());
        private final LockProxy locks =
                new LockProxy(
                        client.newLocks(),
                        new KvProxy(client, () -> 0, 1 << 20),
                        72_000,
                        ServerEnvironment.DEFAULT);

        CompletableFuture<AcquireLockResponse> acquire(
                String user, AcquireLockRequest.Builder request) {
            var result = new Result<AcquireLockResponse>();
            locks.acquire(
                    request.build(), CallerIdentity.user(user), new CompletableFuture<>(), result);
            return result;
        }

        @Override
        public void close() {
            locks.close();
            client.close();
        }
    }

    private static final class Result<R> extends CompletableFuture<R> implements Responder<R> {
        @Override
        public void respond(R response) {
            complete(response);
        }

        @Override
        public void fail(RequestFailure failure) {
            completeExceptionally(
                    new IllegalStateException(failure.code() + ": " + failure.message()));
        }
    }

    private StoreServer startGateway(String subdirectory, StoreOptions options) {
        return StoreServer.start(
                directory.resolve(subdirectory),
                HostAndPort.parse("127.0.0.1:0"),
                List.of(HostAndPort.parse(cluster.placementAddress())),
                options,
                _ -> {});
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

    private static Future<AcquireLockResponse> acquire(
            DelegatedLocks store,
            AcquireLockRequest.Builder request,
            CompletableFuture<?> cancellation) {
        return store.acquire(
                        request.build(),
                        RegionContext.getDefaultInstance(),
                        "test",
                        change -> {},
                        key -> {},
                        cancellation)
                .response();
    }

    private void putKeys(int count, IntFunction<String> suffix) {
        IntStream.range(0, count)
                .mapToObj(i -> name.concat(Bytes.utf8(suffix.apply(i))))
                .map(key -> db.cas().async().put(key, Bytes.EMPTY))
                .toList()
                .forEach(CompletableFuture::join);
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
