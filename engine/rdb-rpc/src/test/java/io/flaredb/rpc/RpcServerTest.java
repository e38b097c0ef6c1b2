package io.flaredb.rpc;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatNoException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.net.HostAndPort;
import io.flaredb.testlog.PortAllocator;
import io.grpc.BindableService;
import io.grpc.CallOptions;
import io.grpc.ClientCall;
import io.grpc.InsecureChannelCredentials;
import io.grpc.InsecureServerCredentials;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.ServerCall;
import io.grpc.ServerServiceDefinition;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import io.grpc.health.v1.HealthCheckRequest;
import io.grpc.health.v1.HealthCheckResponse;
import io.grpc.health.v1.HealthCheckResponse.ServingStatus;
import io.grpc.health.v1.HealthGrpc;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import io.grpc.reflection.v1.ServerReflectionGrpc;
import io.grpc.reflection.v1.ServerReflectionRequest;
import io.grpc.reflection.v1.ServerReflectionResponse;
import io.grpc.stub.ClientCalls;
import io.grpc.stub.StreamObserver;
import java.net.ConnectException;
import java.net.ServerSocket;
import java.net.Socket;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class RpcServerTest {
    private static final HostAndPort ANY = new HostAndPort("127.0.0.1", 0);
    private static final Duration GRACE = Duration.ofSeconds(30);

    private static final ServerReflectionRequest LIST_SERVICES =
            ServerReflectionRequest.newBuilder().setListServices("").build();

    private final GatedService gated = new GatedService();
    private RpcServer server;
    private ManagedChannel channel;

    @BeforeEach
    void start() {
        server = RpcServer.start(ANY, InsecureServerCredentials.create(), List.of(gated), GRACE);
        server.becomeReady();
        channel =
                NettyChannelBuilder.forAddress("127.0.0.1", server.address().port())
                        .usePlaintext()
                        .build();
    }

    @AfterEach
    void stop() {
        gated.gate.countDown();
        channel.shutdownNow();
        server.close();
    }

    @Test
    void discardsAResponseThatFollowsTheShutdown() throws Exception {
        var received = new CompletableFuture<ServerCall<HealthCheckRequest, HealthCheckResponse>>();
        BindableService service =
                () ->
                        ServerServiceDefinition.builder(GatedService.NAME)
                                .addMethod(
                                        GatedService.WAIT,
                                        (call, headers) -> {
                                            received.complete(call);
                                            return new ServerCall.Listener<>() {};
                                        })
                                .build();
        ServerCall<HealthCheckRequest, HealthCheckResponse> call;
        RpcServer stopped =
                RpcServer.start(
                        ANY, InsecureServerCredentials.create(), List.of(service), Duration.ZERO);
        ManagedChannel client =
                RpcChannel.to(stopped.address(), InsecureChannelCredentials.create()).build();
        try (stopped) {
            var _ =
                    ClientCalls.futureUnaryCall(
                            client.newCall(GatedService.WAIT, CallOptions.DEFAULT),
                            HealthCheckRequest.getDefaultInstance());
            call = received.get(60, TimeUnit.SECONDS);
        } finally {
            client.shutdownNow();
        }

        assertThatNoException()
                .isThrownBy(() -> {
                    call.sendHeaders(new Metadata());
                    call.sendMessage(HealthCheckResponse.getDefaultInstance());
                    call.close(Status.OK, new Metadata());
                });
    }

    /** A handler's thread can find its call open just before the event loops terminate. */
    @Test
    void discardsAResponseThatRacesWithTheShutdown() {
        var call = new SynchronizedCall<>(new TerminatedCall());

        assertThatNoException()
                .isThrownBy(() -> {
                    call.request(1);
                    call.sendHeaders(new Metadata());
                    call.sendMessage(HealthCheckResponse.getDefaultInstance());
                    call.close(Status.OK, new Metadata());
                });
    }

    @Test
    void portIsFreeWhenCloseReturns() throws Exception {
        for (int i = 0; i < 50; i++) {
            RpcServer stopped =
                    RpcServer.start(
                            ANY.withPort(PortAllocator.port()),
                            InsecureServerCredentials.create(),
                            List.of(),
                            GRACE);
            try (ServerSocket successor = new ServerSocket()) {
                var address = stopped.address().resolve();
                stopped.close();
                successor.bind(address);
            }
        }
    }

    @Test
    void servesOtherServersWhileTheLoopsForClientsAreBlocked() {
        ManagedChannel peer =
                RpcChannel.to(server.address(), InsecureChannelCredentials.create()).build();
        var health = HealthGrpc.newBlockingStub(peer).withDeadlineAfter(GRACE);
        var request = HealthCheckRequest.getDefaultInstance();
        CompletableFuture<Boolean> unblocked = new CompletableFuture<>();
        try {
            var _ = health.check(request);
            server.loops().group().forEach(loop -> loop.execute(unblocked::join));
            for (int i = 0; i < 3; i++) {
                assertThat(health.check(request).getStatus()).isEqualTo(ServingStatus.SERVING);
            }
        } finally {
            unblocked.complete(true);
            peer.shutdownNow();
        }
    }

    @Test
    void reportsBoundPort() {
        assertThat(server.address().port()).isPositive();
    }

    @Test
    void reportsHealthOfServerAndEachService() {
        assertThat(health("")).isEqualTo(ServingStatus.SERVING);
        assertThat(health(GatedService.NAME)).isEqualTo(ServingStatus.SERVING);
        assertThatThrownBy(() -> health("no.such.Service"))
                .isInstanceOfSatisfying(
                        StatusRuntimeException.class,
                        e -> assertThat(e.getStatus().getCode()).isEqualTo(Status.Code.NOT_FOUND));
    }

    @Test
    void listsItsServicesByReflection() throws Exception {
        ReflectionObserver observer = new ReflectionObserver();
        StreamObserver<ServerReflectionRequest> requests =
                ServerReflectionGrpc.newStub(channel).serverReflectionInfo(observer);
        requests.onNext(LIST_SERVICES);
        requests.onCompleted();
        assertThat(
                        observer.first
                                .get(60, TimeUnit.SECONDS)
                                .getListServicesResponse()
                                .getServiceList())
                .extracting(service -> service.getName())
                .contains("grpc.health.v1.Health", "grpc.reflection.v1.ServerReflection");
    }

    @Test
    void sendsStreamHeadersBeforeFirstRequest() {
        CompletableFuture<Metadata> headers = new CompletableFuture<>();
        var stream =
                channel.newCall(
                        ServerReflectionGrpc.getServerReflectionInfoMethod(), CallOptions.DEFAULT);
        stream.start(
                new ClientCall.Listener<>() {
                    @Override
                    public void onHeaders(Metadata received) {
                        headers.complete(received);
                    }
                },
                new Metadata());

        assertThat(headers).succeedsWithin(GRACE);
        stream.cancel("seen", null);
    }

    @Test
    void failsToStartWhenAddressIsInUse() {
        assertThatThrownBy(() ->
                        RpcServer.start(
                                server.address(),
                                InsecureServerCredentials.create(),
                                List.of(),
                                GRACE))
                .isInstanceOf(CannotListenException.class)
                .hasMessage("cannot listen on %s: the address is already in use", server.address());
    }

    @Test
    void failsToStartOnUnknownHost() {
        assertThatThrownBy(() ->
                        RpcServer.start(
                                HostAndPort.parse("no-such-host.invalid:1"),
                                InsecureServerCredentials.create(),
                                List.of(),
                                GRACE))
                .isInstanceOf(CannotListenException.class)
                .hasMessage("cannot listen on no-such-host.invalid:1: unknown host");
    }

    @Test
    void invalidInputClosesOnlyItsConnection() throws Exception {
        try (Socket socket = new Socket("127.0.0.1", server.address().port())) {
            socket.setSoTimeout(60_000);
            socket.getOutputStream().write("\0\1\2garbage\r\n\r\n".repeat(100).getBytes(US_ASCII));
            socket.getOutputStream().flush();
            // The server may send a GOAWAY frame before it closes the connection.
            assertThat(socket.getInputStream().readAllBytes()).hasSizeLessThan(1_000);
        }
        assertThat(health("")).isEqualTo(ServingStatus.SERVING);
    }

    @Test
    void tellsAClientThatCallsARetiredMethodThatItIsTooOld() {
        assertThatThrownBy(() -> call("flaredb.kv.v1.FlareKv/BatchCommands"))
                .hasMessageStartingWith("PERMISSION_DENIED: this client is too old");
        assertThatThrownBy(() -> call("flaredb.kv.v1.FlareKv/OfALaterRelease"))
                .hasMessageStartingWith("UNIMPLEMENTED");
    }

    private void call(String method) {
        ClientCalls.blockingUnaryCall(
                channel,
                GatedService.WAIT.toBuilder().setFullMethodName(method).build(),
                CallOptions.DEFAULT,
                HealthCheckRequest.getDefaultInstance());
    }

    @Test
    void rejectsCompressedMessages() {
        assertThatThrownBy(() ->
                        HealthGrpc.newBlockingStub(channel)
                                .withCompression("gzip")
                                .check(HealthCheckRequest.newBuilder().setService("").build()))
                .isInstanceOfSatisfying(
                        StatusRuntimeException.class,
                        e ->
                                assertThat(e.getStatus().getCode())
                                        .isEqualTo(Status.Code.UNIMPLEMENTED));
        assertThat(health("")).isEqualTo(ServingStatus.SERVING);
    }

    @Test
    void closesConnectionAfterKeepaliveTimeout() throws Exception {
        byte[] settings = {0, 0, 0, 4, 0, 0, 0, 0, 0};
        try (RpcServer shortTimeoutServer =
                        RpcServer.start(
                                ANY,
                                ServerEnvironment.DEFAULT,
                                List.of(),
                                GRACE,
                                new EventLoops(),
                                Duration.ofMillis(200),
                                Long.MAX_VALUE);
                Socket socket = new Socket("127.0.0.1", shortTimeoutServer.address().port())) {
            socket.setSoTimeout(60_000);
            socket.getOutputStream().write("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".getBytes(US_ASCII));
            socket.getOutputStream().write(settings);
            socket.getOutputStream().flush();
            // The server pings, receives no acknowledgement, and closes the connection.
            assertThat(socket.getInputStream().readAllBytes()).hasSizeLessThan(1_000);
        }
    }

    @Test
    void completesInFlightCallsOnShutdown() throws Exception {
        var call =
                ClientCalls.futureUnaryCall(
                        channel.newCall(GatedService.WAIT, CallOptions.DEFAULT),
                        HealthCheckRequest.getDefaultInstance());
        assertThat(gated.entered.await(60, TimeUnit.SECONDS)).isTrue();
        server.stopAccepting();
        gated.gate.countDown();
        server.close();
        assertThat(call.get(60, TimeUnit.SECONDS)).isNotNull();
        assertThatThrownBy(() -> new Socket("127.0.0.1", server.address().port()).close())
                .isInstanceOf(ConnectException.class);
    }

    @Test
    void sendsNotServingAndClosesHealthWatchesOnShutdown() {
        var updates =
                HealthGrpc.newBlockingStub(channel)
                        .withDeadlineAfter(60, TimeUnit.SECONDS)
                        .watch(HealthCheckRequest.getDefaultInstance());
        assertThat(updates.next().getStatus()).isEqualTo(ServingStatus.SERVING);

        server.stopAccepting();

        assertThat(updates)
                .toIterable()
                .extracting(HealthCheckResponse::getStatus)
                .containsExactly(ServingStatus.NOT_SERVING);
    }

    @Test
    void closesReflectionStreamsOnShutdown() throws Exception {
        ReflectionObserver observer = new ReflectionObserver();
        ServerReflectionGrpc.newStub(channel).serverReflectionInfo(observer).onNext(LIST_SERVICES);
        observer.first.get(60, TimeUnit.SECONDS);

        server.stopAccepting();

        observer.ended.get(60, TimeUnit.SECONDS);
    }

    @Test
    void cancelsRemainingCallsAfterGracePeriod() throws Exception {
        GatedService blocked = new GatedService();
        try (RpcServer shortTimeoutServer =
                RpcServer.start(
                        ANY,
                        InsecureServerCredentials.create(),
                        List.of(blocked),
                        Duration.ofMillis(1))) {
            ManagedChannel other =
                    NettyChannelBuilder.forAddress("127.0.0.1", shortTimeoutServer.address().port())
                            .usePlaintext()
                            .build();
            try {
                var call =
                        ClientCalls.futureUnaryCall(
                                other.newCall(GatedService.WAIT, CallOptions.DEFAULT),
                                HealthCheckRequest.getDefaultInstance());
                assertThat(blocked.entered.await(60, TimeUnit.SECONDS)).isTrue();
                shortTimeoutServer.close();
                assertThatThrownBy(() -> call.get(60, TimeUnit.SECONDS))
                        .hasCauseInstanceOf(StatusRuntimeException.class);
            } finally {
                other.shutdownNow();
            }
        }
    }

    private ServingStatus health(String service) {
        HealthCheckResponse response =
                HealthGrpc.newBlockingStub(channel)
                        .withDeadlineAfter(60, TimeUnit.SECONDS)
                        .check(HealthCheckRequest.newBuilder().setService(service).build());
        return response.getStatus();
    }

    /** Captures the first response and the completion of a reflection stream. */
    private static final class ReflectionObserver
            implements StreamObserver<ServerReflectionResponse> {
        final CompletableFuture<ServerReflectionResponse> first = new CompletableFuture<>();
        final CompletableFuture<Void> ended = new CompletableFuture<>();

        @Override
        public void onNext(ServerReflectionResponse response) {
            first.complete(response);
        }

        @Override
        public void onError(Throwable failure) {
            first.completeExceptionally(failure);
            ended.completeExceptionally(failure);
        }

        @Override
        public void onCompleted() {
            ended.complete(null);
        }
    }

    /** Behaves like a call that is not yet cancelled, but whose event loop has terminated. */
    private static final class TerminatedCall
            extends ServerCall<HealthCheckRequest, HealthCheckResponse> {
        @Override
        public void request(int messages) {
            throw new RejectedExecutionException();
        }

        @Override
        public void sendHeaders(Metadata headers) {
            throw new RejectedExecutionException();
        }

        @Override
        public void sendMessage(HealthCheckResponse message) {
            throw new RejectedExecutionException();
        }

        @Override
        public void close(Status status, Metadata trailers) {
            throw new RejectedExecutionException();
        }

        @Override
        public boolean isCancelled() {
            return false;
        }

        @Override
        public MethodDescriptor<HealthCheckRequest, HealthCheckResponse> getMethodDescriptor() {
            return GatedService.WAIT;
        }
    }
}
