package io.flaredb.client.internal.remote;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.internal.operation.AsyncRawClient;
import io.flaredb.client.internal.operation.OperationRunner;
import io.flaredb.client.internal.transport.ClientIdentity;
import io.flaredb.client.internal.transport.ClientThreads;
import io.flaredb.client.internal.watcher.RangeWatcher;
import io.flaredb.client.lease.LeaseId;
import io.flaredb.client.metrics.ClientMetrics;
import io.flaredb.client.scripted.ReplicatedFixture;
import io.flaredb.client.scripted.ScriptedPlacementDriver;
import io.flaredb.client.scripted.ScriptedServer;
import io.flaredb.client.scripted.ScriptedStore.Step;
import io.flaredb.client.watch.WatchEvent;
import io.flaredb.client.watch.WatchListener;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.net.flow.Timer;
import io.flaredb.proto.kv.FlareKvGrpc;
import io.flaredb.proto.kv.FlareWatchGrpc;
import io.flaredb.proto.kv.LeaseGrantRequest;
import io.flaredb.proto.kv.LeaseGrantResponse;
import io.flaredb.proto.kv.LeaseKeepAliveRequest;
import io.flaredb.proto.kv.LeaseKeepAliveResponse;
import io.flaredb.proto.kv.RawScanRequest;
import io.flaredb.proto.kv.RawScanResponse;
import io.flaredb.proto.kv.WatchPosition;
import io.flaredb.proto.kv.WatchRegionRequest;
import io.flaredb.proto.kv.WatchRegionResponse;
import io.flaredb.proto.pd.RegionRoute;
import io.grpc.InsecureChannelCredentials;
import io.grpc.Status;
import io.grpc.stub.ServerCallStreamObserver;
import io.grpc.stub.StreamObserver;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BiConsumer;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** A burst of one kind of call must neither delay nor misroute the client's renewals. */
class BurstTest extends ReplicatedFixture {
    private static final Duration DEADLINE = Duration.ofMinutes(1);

    private static final int BURST = 2_000;

    /** The limit on the lease requests of one method, and on the watches being opened. */
    private static final int LIMIT = 128;

    /** The store grants a lease with this TTL immediately. */
    private static final Duration PROMPT_TTL = Duration.ofSeconds(10);

    /** The responses that the store has not sent yet. */
    private final Queue<Runnable> withheld = new ConcurrentLinkedQueue<>();

    private <R> void withhold(StreamObserver<R> out, Runnable response) {
        ((ServerCallStreamObserver<R>) out).setOnCancelHandler(() -> withheld.remove(response));
        withheld.add(response);
    }

    /** Renews leases immediately, and withholds most grants. */
    private final class LeaseStore extends FlareKvGrpc.FlareKvImplBase {
        @Override
        public void leaseGrant(LeaseGrantRequest request, StreamObserver<LeaseGrantResponse> out) {
            Runnable response =
                    () -> {
                        out.onNext(
                                LeaseGrantResponse.newBuilder()
                                        .setLeaseId(ByteString.copyFrom(new byte[16]))
                                        .build());
                        out.onCompleted();
                    };
            if (request.getTtlMs() == PROMPT_TTL.toMillis()) {
                response.run();
            } else {
                withhold(out, response);
            }
        }

        @Override
        public void leaseKeepAlive(
                LeaseKeepAliveRequest request, StreamObserver<LeaseKeepAliveResponse> out) {
            out.onNext(LeaseKeepAliveResponse.newBuilder().addTtlMs(10_000).build());
            out.onCompleted();
        }
    }

    /** Accepts the streams of syncs immediately, and withholds the others. */
    private final class WatchStore extends FlareWatchGrpc.FlareWatchImplBase {
        @Override
        public void watchRegion(
                WatchRegionRequest request, StreamObserver<WatchRegionResponse> out) {
            var response =
                    WatchRegionResponse.newBuilder()
                            .setPosition(WatchPosition.newBuilder().setLogIndex(1))
                            .setSynced(request.getSync())
                            .build();
            if (request.getSync()) {
                out.onNext(response);
            } else {
                withhold(out, () -> out.onNext(response));
            }
        }
    }

    /** Returns a view whose calls never count as slow during a test. */
    private FlareDb patientClient() {
        Duration timeout = DEADLINE.multipliedBy(10);
        deadlines.hedgeAfter(timeout);
        return db.withTimeout(timeout);
    }

    @Test
    void aRenewalOvertakesMostOfABurstOfLeaseRequests() {
        try (ScriptedServer server = ScriptedServer.start(new LeaseStore())) {
            placement.everythingOn(server.address());
            LeaseId id = LeaseId.parse("0".repeat(32));
            db.leases().renew(id);

            var grants =
                    Futures.forEach(
                            Collections.nCopies(BURST, DEADLINE),
                            patientClient().leases().async()::grantUnmanaged);
            db.leases().renew(id);

            assertThat(withheld).hasSizeLessThan(BURST / 4);
            respond(grants, Duration.ZERO, Integer.MAX_VALUE);
            assertThat(grants).isCompleted();
        }
    }

    @Test
    void slowCallsDoNotHoldBackAnotherCallUntilTheyEnd() {
        try (ScriptedServer server = ScriptedServer.start(new LeaseStore())) {
            placement.everythingOn(server.address());
            deadlines.hedgeAfter(DEADLINE); // a hedged attempt would also free its capacity
            var slow = fillLimitWithGrants(db.withTimeout(Duration.ofSeconds(20)));

            db.withTimeout(DEADLINE).leases().grantUnmanaged(PROMPT_TTL);

            assertThat(slow).noneMatch(CompletableFuture::isDone);
        }
    }

    @Test
    void aCallThatWaitsInTheClientEndsByItsTimeout() {
        try (ScriptedServer server = ScriptedServer.start(new LeaseStore())) {
            placement.everythingOn(server.address());
            fillLimitWithGrants(patientClient());
            FlareDb impatient = db.withTimeout(Duration.ofSeconds(1));

            assertThatThrownBy(() -> impatient.leases().grantUnmanaged(PROMPT_TTL))
                    .isInstanceOf(UnavailableException.class);
        }
    }

    private List<CompletableFuture<LeaseId>> fillLimitWithGrants(FlareDb client) {
        db.leases().grantUnmanaged(PROMPT_TTL);
        var grants =
                Stream.generate(() -> client.leases().async().grantUnmanaged(DEADLINE))
                        .limit(LIMIT)
                        .toList();
        await().atMost(DEADLINE).until(() -> withheld.size() == LIMIT);
        return grants;
    }

    @Test
    void aSyncReopensItsStreamAheadOfABurstOfNewWatches() {
        Queue<FlareDbException> disconnections = new ConcurrentLinkedQueue<>();
        WatchListener listener =
                new WatchListener() {
                    @Override
                    public void onEvent(WatchEvent event) {}

                    @Override
                    public void onDisconnected(FlareDbException cause) {
                        disconnections.add(cause);
                    }
                };
        try (ScriptedServer server = ScriptedServer.start(new WatchStore())) {
            placement.everythingOn(server.address());
            var watch = db.watches().async().watch(KEY, listener);
            respond(watch, Duration.ZERO, 1);
            var burst =
                    Futures.forEach(
                            Collections.nCopies(LIMIT, KEY),
                            key -> db.watches().async().watch(key, _ -> {}));
            await().atMost(DEADLINE).until(() -> withheld.size() == LIMIT);

            var synced = ((RangeWatcher) watch.join()).sync(Deadline.after(DEADLINE));
            await().atMost(DEADLINE).until(() -> synced.isDone() || !disconnections.isEmpty());

            assertThat(disconnections).isEmpty();
            assertThat(synced).isCompleted();
            assertThat(burst).isNotDone();
        }
    }

    @Test
    void mostOfABurstOfScansWaitsInTheClient() {
        var scans =
                new FlareKvGrpc.FlareKvImplBase() {
                    @Override
                    public void rawScan(
                            RawScanRequest request, StreamObserver<RawScanResponse> out) {
                        withhold(
                                out,
                                () -> {
                                    out.onNext(RawScanResponse.getDefaultInstance());
                                    out.onCompleted();
                                });
                    }
                };
        try (ScriptedServer server = ScriptedServer.start(scans)) {
            placement.everythingOn(server.address());

            FlareDb client = patientClient();
            var all =
                    Futures.forEach(
                            Collections.nCopies(BURST, KeyRange.ALL),
                            range -> client.raw().async().scan(range, 1));
            int peak = respond(all, Duration.ofMillis(10), 10);

            assertThat(all).isCompleted();
            assertThat(peak).isLessThan(BURST / 2);
        }
    }

    /** The store needs at least twice the client's timeout for all of them. */
    @Test
    void opensEveryWatchOfABurstWithoutFloodingTheStore() {
        try (ScriptedServer server = ScriptedServer.start(new WatchStore());
                FlareDb client = connect(SHORT_TIMEOUT)) {
            placement.everythingOn(server.address());

            respond(
                    client.withTimeout(DEADLINE).watches().async().watch(KEY, _ -> {}),
                    Duration.ZERO,
                    1);

            var watches =
                    Futures.forEach(
                            Collections.nCopies(BURST, KEY),
                            key -> client.watches().async().watch(key, _ -> {}));
            int batch = 30;
            int peak =
                    respond(
                            watches,
                            SHORT_TIMEOUT.timeout().multipliedBy(2L * batch).dividedBy(BURST),
                            batch);

            assertThat(watches).isCompleted();
            assertThat(peak).isLessThan(BURST / 4);
        }
    }

    /** Sends responses in batches until a future completes, and returns the longest backlog. */
    private int respond(CompletableFuture<?> until, Duration interval, int batch) {
        AtomicInteger peak = new AtomicInteger();
        await().atMost(DEADLINE)
                .pollInterval(interval.plusMillis(1))
                .until(() -> {
                    peak.accumulateAndGet(withheld.size(), Math::max);
                    for (int i = 0; i < batch; i++) {
                        Runnable response = withheld.poll();
                        if (response == null) {
                            break;
                        }
                        response.run();
                    }
                    return until.isDone();
                });
        return peak.get();
    }

    @Test
    void theFailureOfAnotherRequestDoesNotDivertLeasesAndLocksFromTheLeader() {
        second.rejectFromNowOn(null);
        withSenders((other, coordination) -> {
            coordination.get(KEY).join();
            store.then(new Step.Fail(Status.UNAVAILABLE));
            other.get(KEY).join();
            assertThat(second.calls()).isOne();

            coordination.get(KEY).join();

            assertThat(second.calls()).isOne();
        });
    }

    @Test
    void leasesAndLocksFindTheLeaderOfASplitRegionThatOtherRequestsHaveNotUsed() {
        Bytes rightKey = Bytes.utf8("z");
        withSenders((other, coordination) -> {
            other.get(rightKey).join();
            coordination.get(rightKey).join();
            RegionRoute.Builder left =
                    ScriptedPlacementDriver.replicated(2, 2, addresses()).toBuilder();
            RegionRoute.Builder right = left.build().toBuilder();
            left.getRegionBuilder().setEndKey(ByteString.copyFromUtf8("m"));
            right.getRegionBuilder().setId(2).setStartKey(ByteString.copyFromUtf8("m"));
            placement.routes = List.of(left.build(), right.build());
            store.rejectFromNowOn(notLeader(0));
            second.rejectFromNowOn(null);
            await().atMost(DEADLINE)
                    .until(() -> {
                        coordination.get(KEY).join(); // refreshes only the left region
                        return second.contexts.getLast().getRegionEpoch().getVersion() == 2;
                    });

            coordination.get(rightKey).join();

            assertThat(second.contexts.getLast().getRegionId()).isEqualTo(2);
        });
    }

    /** Runs a test with the ordinary sender of one backend, and its sender for leases and locks. */
    private void withSenders(BiConsumer<AsyncRawClient, AsyncRawClient> test) {
        FlareDbOptions options = LONG_TIMEOUT;
        var runner =
                OperationRunner.direct(
                        options, new OperationRunner.Lifecycle(options, deadlines::after));
        try (Timer timer = new Timer("test-timer");
                RemoteBackend backend =
                        new RemoteBackend(
                                placementServer.address(),
                                /* endpointsOnly= */ false,
                                new ClientIdentity(InsecureChannelCredentials.create(), null),
                                ClientMetrics.NONE,
                                ClientThreads.unshared(null),
                                timer)) {
            test.accept(
                    new AsyncRawClient(backend.kv(), runner),
                    new AsyncRawClient(backend.coordinationKv(), runner));
        }
    }
}
