package io.flaredb.rpc;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.grpc.CallOptions;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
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
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class InboundMemoryLimiterTest {
    private static final int ROOM = 4;
    private static final HealthCheckRequest LARGE = request(7 << 20);
    private static final HealthCheckRequest SMALL = request(500 << 10);
    private static final Metadata.Key<String> COME_AGAIN =
            Metadata.Key.of("grpc-retry-pushback-ms", Metadata.ASCII_STRING_MARSHALLER);

    private final GatedService slow = new GatedService();
    private RpcServer server;
    private ManagedChannel client;

    @BeforeEach
    void start() {
        server =
                RpcServer.start(
                        new HostAndPort("127.0.0.1", 0),
                        List.of(slow),
                        Duration.ofSeconds(10),
                        new EventLoops(),
                        Duration.ofSeconds(10),
                        ROOM * (LARGE.getSerializedSize() + 100L));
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
    void refusesLargeRequestsWhileTheyArriveIfOthersTakeTheRoom() throws Exception {
        List<Answers> calls = fill(12);
        Answers small = call(SMALL);
        slow.gate.countDown();

        assertThat(small.end().getCode()).isEqualTo(Status.Code.OK);
        assertThat(calls.stream().map(call -> call.end().getCode()))
                .containsOnly(Status.Code.OK, Status.Code.RESOURCE_EXHAUSTED);
        assertThat(calls.stream().filter(call -> call.end().isOk())).hasSize(ROOM);
        assertThat(calls.stream().filter(Answers::mayComeAgain)).hasSize(12 - ROOM);
        assertThat(call(LARGE).end().getCode()).isEqualTo(Status.Code.OK);
        // It would wait for streams on which there is something left to send.
        client.shutdown();
        assertThat(client.awaitTermination(30, TimeUnit.SECONDS)).isTrue();
    }

    @Test
    void endsNoStreamForASmallMessageOnIt() {
        fill(12);
        List<Answers> small = IntStream.range(0, 60).mapToObj(i -> call(SMALL)).toList();
        await().atMost(Duration.ofSeconds(30))
                .until(() -> small.stream().anyMatch(call -> call.ended.isDone()));
        Answers answers = new Answers();
        StreamObserver<HealthCheckRequest> stream =
                ClientCalls.asyncBidiStreamingCall(
                        client.newCall(GatedService.STREAM, CallOptions.DEFAULT), answers);

        IntStream.range(0, 50).forEach(i -> stream.onNext(SMALL));
        await().atMost(Duration.ofSeconds(30)).until(() -> answers.count.get() == 50);

        stream.onNext(LARGE);
        assertThat(answers.end().getCode()).isEqualTo(Status.Code.RESOURCE_EXHAUSTED);
        assertThat(answers.mayComeAgain()).isFalse(); // there may be others under way
    }

    /** Calls until there is no more room. */
    private List<Answers> fill(int calls) {
        List<Answers> all = IntStream.range(0, calls).mapToObj(i -> call(LARGE)).toList();
        await().atMost(Duration.ofSeconds(30))
                .until(() ->
                        all.stream().map(call -> call.ended).filter(Future::isDone).count()
                                == calls - ROOM);
        return all;
    }

    private Answers call(HealthCheckRequest request) {
        Answers answers = new Answers();
        ClientCalls.asyncUnaryCall(
                client.newCall(GatedService.WAIT, CallOptions.DEFAULT), request, answers);
        return answers;
    }

    private static HealthCheckRequest request(int bytes) {
        return HealthCheckRequest.newBuilder().setService("x".repeat(bytes)).build();
    }

    private static final class Answers implements StreamObserver<HealthCheckResponse> {
        final AtomicInteger count = new AtomicInteger();
        final CompletableFuture<Status> ended = new CompletableFuture<>();
        private volatile boolean mayComeAgain;

        Status end() {
            return ended.orTimeout(30, TimeUnit.SECONDS).join();
        }

        boolean mayComeAgain() {
            return mayComeAgain;
        }

        @Override
        public void onNext(HealthCheckResponse answer) {
            count.incrementAndGet();
        }

        @Override
        public void onError(Throwable failure) {
            Metadata trailers = Status.trailersFromThrowable(failure);
            mayComeAgain = trailers != null && trailers.containsKey(COME_AGAIN);
            ended.complete(Status.fromThrowable(failure));
        }

        @Override
        public void onCompleted() {
            ended.complete(Status.OK);
        }
    }
}
