package io.flaredb.rpc;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.net.HostAndPort;
import io.flaredb.rpc.memory.InboundCall;
import io.flaredb.rpc.time.TimeSource;
import io.grpc.CallOptions;
import io.grpc.ForwardingServerCall.SimpleForwardingServerCall;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.ServerCall;
import io.grpc.ServerCallHandler;
import io.grpc.ServerInterceptor;
import io.grpc.ServerInterceptors;
import io.grpc.Status;
import io.grpc.health.v1.HealthCheckRequest;
import io.grpc.health.v1.HealthCheckResponse;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import io.grpc.stub.ClientCalls;
import io.grpc.stub.StreamObserver;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class InboundMemoryLimiterTest {
    private static final int CAPACITY = 4;
    private static final HealthCheckRequest LARGE = request(7 << 20);
    private static final HealthCheckRequest SMALL = request(500 << 10);
    private static final Metadata.Key<String> RETRY_PUSHBACK =
            Metadata.Key.of("grpc-retry-pushback-ms", Metadata.ASCII_STRING_MARSHALLER);

    /** Also limits the wait for the first call, which the client's serialization can delay. */
    private static final Duration KEEPALIVE = Duration.ofHours(1);

    private final GatedService slow = new GatedService();
    private final AtomicInteger received = new AtomicInteger();
    private volatile @Nullable Duration maxWait;
    private RpcServer server;
    private ManagedChannel client;

    @BeforeEach
    void start() {
        server =
                RpcServer.start(
                        new HostAndPort("127.0.0.1", 0),
                        ServerEnvironment.DEFAULT.withClock(new TimeSource(() -> 0, () -> 0)),
                        List.of(() -> ServerInterceptors.intercept(slow, new Delay())),
                        Duration.ofSeconds(10),
                        new EventLoops(),
                        KEEPALIVE,
                        CAPACITY * (LARGE.getSerializedSize() + 100L));
        client =
                NettyChannelBuilder.forAddress("127.0.0.1", server.address().port())
                        .usePlaintext()
                        .build();
    }

    @AfterEach
    void stop() {
        slow.gate.countDown();
        client.shutdownNow();
        server.close();
    }

    @Test
    void rejectsLargeRequestsAboveMemoryLimit() throws Exception {
        List<Responses> calls = fill(12);
        Responses small = call(SMALL);
        slow.gate.countDown();

        assertThat(small.end().getCode()).isEqualTo(Status.Code.OK);
        assertThat(calls.stream().map(call -> call.end().getCode()))
                .containsOnly(Status.Code.OK, Status.Code.RESOURCE_EXHAUSTED);
        assertThat(calls.stream().filter(call -> call.end().isOk())).hasSize(CAPACITY);
        assertThat(calls.stream().filter(Responses::isRetryable)).hasSize(12 - CAPACITY);
        assertThat(call(LARGE).end().getCode()).isEqualTo(Status.Code.OK);
        // A graceful shutdown would hang if a rejected call still had unsent data.
        client.shutdown();
        assertThat(client.awaitTermination(30, TimeUnit.SECONDS)).isTrue();
    }

    @Test
    void largeRequestsOfADelayedCallWaitAtTheClient() {
        maxWait = Duration.ofHours(1);
        List<Responses> calls = IntStream.range(0, 12).mapToObj(i -> call(LARGE)).toList();
        await().until(() -> received.get() == CAPACITY / 2);
        call(SMALL);
        await().until(() -> received.get() == CAPACITY / 2 + 1);

        slow.gate.countDown();

        assertThat(calls).allMatch(call -> call.end().isOk());
    }

    @Test
    void pausedUploadIsRejectedAfterItsWait() {
        maxWait = Duration.ZERO;
        IntStream.range(0, CAPACITY / 2).forEach(i -> call(LARGE));
        await().until(() -> received.get() == CAPACITY / 2);

        Responses excess = call(LARGE);

        assertThat(excess.end().getCode()).isEqualTo(Status.Code.RESOURCE_EXHAUSTED);
        assertThat(excess.isRetryable()).isTrue();
    }

    @Test
    void closesStreamOnlyForLargeMessage() {
        fill(12);
        List<Responses> small = IntStream.range(0, 60).mapToObj(i -> call(SMALL)).toList();
        await().atMost(Duration.ofSeconds(30))
                .until(() -> small.stream().anyMatch(call -> call.ended.isDone()));
        Responses responses = new Responses();
        StreamObserver<HealthCheckRequest> stream =
                ClientCalls.asyncBidiStreamingCall(
                        client.newCall(GatedService.STREAM, CallOptions.DEFAULT), responses);

        IntStream.range(0, 50).forEach(i -> stream.onNext(SMALL));
        await().atMost(Duration.ofSeconds(30)).until(() -> responses.count.get() == 50);

        stream.onNext(LARGE);
        assertThat(responses.end().getCode()).isEqualTo(Status.Code.RESOURCE_EXHAUSTED);
        // Other requests may be in flight on the stream.
        assertThat(responses.isRetryable()).isFalse();
    }

    /** Starts large calls and waits until all that exceed the limit have been rejected. */
    private List<Responses> fill(int calls) {
        List<Responses> all = IntStream.range(0, calls).mapToObj(i -> call(LARGE)).toList();
        await().atMost(Duration.ofSeconds(30))
                .until(() ->
                        all.stream().map(call -> call.ended).filter(Future::isDone).count()
                                >= calls - CAPACITY);
        assertThat(all.stream().filter(call -> call.ended.isDone()).map(Responses::end))
                .allMatch(status -> status.getCode() == Status.Code.RESOURCE_EXHAUSTED)
                .hasSize(calls - CAPACITY);
        return all;
    }

    private Responses call(HealthCheckRequest request) {
        Responses responses = new Responses();
        ClientCalls.asyncUnaryCall(
                client.newCall(GatedService.WAIT, CallOptions.DEFAULT), request, responses);
        return responses;
    }

    private static HealthCheckRequest request(int bytes) {
        return HealthCheckRequest.newBuilder().setService("x".repeat(bytes)).build();
    }

    /** Asks for the request only when it is complete, if the test has set a maximum wait. */
    private final class Delay implements ServerInterceptor, InboundCall.MethodQueue {
        @Override
        public boolean hasWaitingCalls() {
            return false;
        }

        @Override
        public void addWaiting(int calls) {}

        @Override
        public Status reject() {
            return Status.RESOURCE_EXHAUSTED;
        }

        @Override
        public <Q, R> ServerCall.Listener<Q> interceptCall(
                ServerCall<Q, R> call, Metadata headers, ServerCallHandler<Q, R> next) {
            if (maxWait == null) {
                return next.startCall(call, headers);
            }
            InboundCall.current()
                    .awaitRequest(
                            maxWait.toNanos(),
                            this,
                            () -> {
                                received.incrementAndGet();
                                call.request(2);
                            });
            return next.startCall(
                    new SimpleForwardingServerCall<>(call) {
                        @Override
                        public void request(int messages) {}
                    },
                    headers);
        }
    }

    private static final class Responses implements StreamObserver<HealthCheckResponse> {
        final AtomicInteger count = new AtomicInteger();
        final CompletableFuture<Status> ended = new CompletableFuture<>();
        private volatile boolean isRetryable;

        Status end() {
            return ended.orTimeout(30, TimeUnit.SECONDS).join();
        }

        boolean isRetryable() {
            return isRetryable;
        }

        @Override
        public void onNext(HealthCheckResponse response) {
            count.incrementAndGet();
        }

        @Override
        public void onError(Throwable failure) {
            Metadata trailers = Status.trailersFromThrowable(failure);
            isRetryable = trailers != null && trailers.containsKey(RETRY_PUSHBACK);
            ended.complete(Status.fromThrowable(failure));
        }

        @Override
        public void onCompleted() {
            ended.complete(Status.OK);
        }
    }
}
