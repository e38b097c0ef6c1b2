package io.flaredb.client.internal.remote;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.scripted.ReplicatedFixture;
import io.flaredb.client.scripted.ScriptedLeadership;
import io.flaredb.client.scripted.ScriptedPlacementDriver;
import io.flaredb.client.scripted.ScriptedServer;
import io.flaredb.client.scripted.ScriptedStore.Step;
import io.flaredb.net.flow.CongestionWindow;
import io.flaredb.proto.kv.BatchCommandsRequest;
import io.flaredb.proto.kv.BatchCommandsResponse;
import io.flaredb.proto.kv.FlareKvInternalGrpc;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.pd.GetClusterInfoRequest;
import io.flaredb.proto.pd.GetClusterInfoResponse;
import io.flaredb.proto.pd.PlacementDriverGrpc;
import io.flaredb.proto.pd.RegionRoute;
import io.grpc.BindableService;
import io.grpc.Context;
import io.grpc.stub.ServerCallStreamObserver;
import io.grpc.stub.StreamObserver;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/** A client adds no load to a slow store, but leaves one that has failed. */
@Timeout(60)
@Execution(ExecutionMode.CONCURRENT) // the tests mostly wait for timeouts
class SlowStoreTest extends ReplicatedFixture {
    /** They take longer than the per-attempt timeout. */
    private static final int PROBES = 2;

    private final ScriptedLeadership leadership = new ScriptedLeadership();
    private final CompletableFuture<Boolean> respond = new CompletableFuture<>();

    private void serve(BindableService kv) {
        storeServer.close();
        storeServer = ScriptedServer.start(kv, leadership);
        placement.routes = List.of(ScriptedPlacementDriver.replicated(1, 1, addresses()));
    }

    /** Starts a batched and a unary request. */
    private CompletableFuture<?> startSlowRequests() {
        serve(store);
        db.raw().get(KEY);
        store.contexts.clear();
        deadlines.hedge();
        store.fromNowOn(new Step.RespondAfter(respond));
        return CompletableFuture.allOf(
                db.raw().async().put(KEY, VALUE), db.raw().async().batchGet(List.of(KEY)));
    }

    @Test
    void slowLeaderGetsEachRequestOnceOnOneStream() {
        var requests = startSlowRequests();

        await().until(() -> leadership.probes.get() > PROBES || store.calls() > 2);
        respond.complete(true);
        requests.join();

        assertThat(store.calls()).isEqualTo(2);
        assertThat(store.streams).hasValue(1);
        assertThat(storeServer.connections).hasValue(1);
        assertThat(second.calls() + third.calls()).isZero();
    }

    @Test
    void lateRequestInAGapGoesToAnotherStoreAlthoughTheFirstResponds() {
        serve(store);
        RegionRoute.Builder gap = placement.routes.getFirst().toBuilder().clearLeader();
        gap.getRegionBuilder().setId(0).setEpoch(KvMethod.GAP_EPOCH);
        placement.routes = List.of(gap.build());
        leadership.leads = false;
        second.fromNowOn(new Step.Respond());
        third.fromNowOn(new Step.Respond());
        db.raw().get(KEY);
        deadlines.hedge();
        store.then(new Step.RespondAfter(respond));

        var put = db.raw().async().put(KEY, VALUE);
        await().until(() -> !store.ids.isEmpty());
        await().until(() -> {
            db.raw().get(KEY);
            return put.isDone();
        });

        assertThat(put).isCompleted();
        assertThat(store.ids).hasSize(1);
    }

    @Test
    void slowPlacementDriverKeepsItsConnection() {
        AtomicInteger calls = new AtomicInteger();
        var slow =
                new PlacementDriverGrpc.PlacementDriverImplBase() {
                    @Override
                    public void getClusterInfo(
                            GetClusterInfoRequest request,
                            StreamObserver<GetClusterInfoResponse> out) {
                        calls.incrementAndGet();
                    }
                };
        // No pause lasts from the probe, after half of this time, until the timeout.
        deadlines.hedgeAfter(Duration.ofMillis(4_500));
        try (ScriptedServer server = ScriptedServer.start(slow, leadership);
                FlareDb client = deadlines.connect(server.address(), LONG_TIMEOUT)) {
            var _ = client.raw().async().get(KEY);

            await().until(() -> calls.get() > 1); // the first call has timed out

            assertThat(server.connections).hasValue(1);
        }
    }

    @Test
    void lookupSucceedsAtAPlacementDriverThatNeedsMoreThanItsFirstTimeout() {
        deadlines.hedge();
        placement.hangs =
                () -> Context.current().getDeadline().timeRemaining(TimeUnit.MILLISECONDS) < 1_100;

        assertThat(db.raw().get(KEY)).isNotNull();
    }

    @Test
    void leavesSlowStoreThatLosesTheLeadership() {
        assertFailsOverAfter(() -> leadership.leads = false);
    }

    @Test
    void leavesSlowStoreThatFallsSilent() {
        assertFailsOverAfter(() -> leadership.responds = false);
    }

    private void assertFailsOverAfter(Runnable fault) {
        var requests = startSlowRequests();
        second.rejectFromNowOn(null);
        await().until(() -> leadership.probes.get() > 0);
        fault.run();

        requests.join();
    }

    @Test
    void backlogFailsDefinitelyWithoutBeingQueuedAgain() {
        CompletableFuture<BatchCommandsRequest> first = new CompletableFuture<>();
        serve(
                new FlareKvInternalGrpc.FlareKvInternalImplBase() {
                    @Override
                    public StreamObserver<BatchCommandsRequest> batchCommands(
                            StreamObserver<BatchCommandsResponse> out) {
                        var call = (ServerCallStreamObserver<BatchCommandsResponse>) out;
                        call.disableAutoRequest();
                        call.request(1);
                        return new StreamObserver<>() {
                            @Override
                            public void onNext(BatchCommandsRequest message) {
                                first.complete(message);
                            }

                            @Override
                            public void onError(Throwable error) {}

                            @Override
                            public void onCompleted() {}
                        };
                    }
                });
        db.close();
        db = connect(FlareDbOptions.defaults());
        deadlines.hedge();
        Bytes value = Bytes.wrap(new byte[CongestionWindow.MIN_REQUEST_BYTES / 2]);
        var _ = db.raw().async().put(KEY, value);

        assertThat(first.join().getCommands(0).getTimeoutMs()).isBetween(1, 5_000);

        int count = (4 << 20) / value.size(); // more than the stream's buffers hold
        var puts = Stream.generate(() -> db.raw().async().put(KEY, value)).limit(count).toList();

        assertThat(puts.get(count - 1).handle((done, error) -> error).join())
                .isInstanceOf(UnavailableException.class)
                .hasMessageContaining("is busy with earlier requests");
    }
}
