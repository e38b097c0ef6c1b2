package io.flaredb.client.internal.remote;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.internal.operation.AsyncRawClient;
import io.flaredb.client.internal.operation.OperationRunner;
import io.flaredb.client.internal.transport.ClientIdentity;
import io.flaredb.client.internal.transport.ClientThreads;
import io.flaredb.client.lease.LeaseId;
import io.flaredb.client.metrics.ClientMetrics;
import io.flaredb.client.scripted.ReplicatedFixture;
import io.flaredb.client.scripted.ScriptedServer;
import io.flaredb.client.scripted.ScriptedStore.Step;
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
import io.grpc.InsecureChannelCredentials;
import io.grpc.Status;
import io.grpc.stub.ServerCallStreamObserver;
import io.grpc.stub.StreamObserver;
import java.time.Duration;
import java.util.Collections;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

/** A burst of one kind of call must neither delay nor misroute the client's renewals. */
class BurstTest extends ReplicatedFixture {
    private static final Duration DEADLINE = Duration.ofMinutes(1);

    private static final int BURST = 2_000;

    /** The responses that the store has not sent yet. */
    private final Queue<Runnable> withheld = new ConcurrentLinkedQueue<>();

    private <R> void withhold(StreamObserver<R> out, Runnable response) {
        ((ServerCallStreamObserver<R>) out).setOnCancelHandler(() -> withheld.remove(response));
        withheld.add(response);
    }

    /** Renews leases immediately, and withholds grants. */
    private final class LeaseStore extends FlareKvGrpc.FlareKvImplBase {
        @Override
        public void leaseGrant(LeaseGrantRequest request, StreamObserver<LeaseGrantResponse> out) {
            withhold(
                    out,
                    () -> {
                        out.onNext(
                                LeaseGrantResponse.newBuilder()
                                        .setLeaseId(ByteString.copyFrom(new byte[16]))
                                        .build());
                        out.onCompleted();
                    });
        }

        @Override
        public void leaseKeepAlive(
                LeaseKeepAliveRequest request, StreamObserver<LeaseKeepAliveResponse> out) {
            out.onNext(LeaseKeepAliveResponse.newBuilder().addTtlMs(10_000).build());
            out.onCompleted();
        }
    }

    private final class WatchStore extends FlareWatchGrpc.FlareWatchImplBase {
        @Override
        public void watchRegion(
                WatchRegionRequest request, StreamObserver<WatchRegionResponse> out) {
            var position = WatchPosition.newBuilder().setLogIndex(1);
            withhold(
                    out,
                    () ->
                            out.onNext(
                                    WatchRegionResponse.newBuilder()
                                            .setPosition(position)
                                            .build()));
        }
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
                            db.leases().async()::grantUnmanaged);
            db.leases().renew(id);

            assertThat(withheld).hasSizeLessThan(BURST / 4);
            respond(grants, Duration.ZERO, Integer.MAX_VALUE);
            assertThat(grants).isCompleted();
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

            var all =
                    Futures.forEach(
                            Collections.nCopies(BURST, KeyRange.ALL),
                            range -> db.raw().async().scan(range, 1));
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
            var coordination = new AsyncRawClient(backend.coordinationKv(), runner);
            coordination.get(KEY).join();
            store.then(new Step.Fail(Status.UNAVAILABLE));
            new AsyncRawClient(backend.kv(), runner).get(KEY).join();
            assertThat(second.calls()).isOne();

            coordination.get(KEY).join();

            assertThat(second.calls()).isOne();
        }
    }
}
