package io.flaredb.client.internal.transport;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.UnavailableException;
import io.flaredb.net.connect.HostResolver;
import io.flaredb.net.flow.Deadline;
import io.flaredb.proto.pd.GetClusterInfoRequest;
import io.flaredb.proto.pd.PlacementDriverGrpc;
import io.grpc.ManagedChannel;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import io.grpc.netty.shaded.io.netty.channel.EventLoopGroup;
import io.grpc.netty.shaded.io.netty.channel.MultiThreadIoEventLoopGroup;
import io.grpc.netty.shaded.io.netty.channel.nio.NioIoHandler;
import io.grpc.netty.shaded.io.netty.channel.socket.nio.NioSocketChannel;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** Tests the explanations of a request that was not sent. The server never accepts a connection. */
class ConnectProgressTest {
    private static final Duration DEADLINE = Duration.ofSeconds(30);

    private final EventLoopGroup loop =
            new MultiThreadIoEventLoopGroup(1, NioIoHandler.newFactory());

    private final ServerSocket server = new ServerSocket(0, 1, InetAddress.getLoopbackAddress());
    private final CompletableFuture<Void> released = new CompletableFuture<>();
    private final List<Socket> backlog = new ArrayList<>();
    private volatile boolean lookupHangs;
    private final HostResolver resolver =
            new HostResolver(
                    "pd.example",
                    server.getLocalPort(),
                    host -> {
                        if (lookupHangs) {
                            released.join();
                        }
                        return List.of(InetAddress.getLoopbackAddress());
                    });
    private final ConnectProgress progress = new ConnectProgress(resolver);
    private final ManagedChannel channel =
            resolver.install(NettyChannelBuilder.forAddress("pd.example", server.getLocalPort()))
                    .usePlaintext()
                    .eventLoopGroup(loop)
                    .channelFactory(() -> {
                        NioSocketChannel socket = new NioSocketChannel();
                        socket.pipeline().addFirst(progress.newSocketObserver());
                        return socket;
                    })
                    .build();

    ConnectProgressTest() throws IOException {}

    @AfterEach
    void close() throws Exception {
        released.complete(null);
        channel.shutdownNow().awaitTermination(DEADLINE.toSeconds(), TimeUnit.SECONDS);
        loop.shutdownGracefully(0, 1, TimeUnit.SECONDS);
        server.close();
        for (Socket socket : backlog) {
            socket.close();
        }
    }

    @Test
    void blamesTheClientWhileItsEventLoopDoesNotRun() {
        loop.execute(released::join);
        channel.getState(true);
        await().atMost(DEADLINE).until(() -> !resolver.isWaitingForLookup());
        CompletableFuture<?> call = startCall(Duration.ZERO);

        assertThat(describe(call)).isEqualTo(ConnectProgress.CLIENT_WAS_LATE);
    }

    @Test
    void reportsALookupThatHasNotCompleted() {
        lookupHangs = true;

        awaitExplanation(
                "was not contacted: the deadline passed in the client while it was resolving the"
                        + " host name");
    }

    @Test
    void reportsAConnectTimeout() throws IOException {
        try {
            while (true) { // Linux drops connection requests once the backlog is full
                Socket socket = new Socket();
                backlog.add(socket);
                socket.connect(server.getLocalSocketAddress(), 200);
            }
        } catch (SocketTimeoutException full) {
            awaitExplanation("cannot be reached: connect timed out");
        }
    }

    @Test
    void reportsAServerThatDoesNotCompleteTheHandshake() {
        awaitExplanation(
                "cannot be reached: it accepted the connection but has not responded to the"
                        + " handshake");
    }

    @Test
    void everyOperationOfALateClientNamesTheClient() {
        FlareDbOptions options = FlareDbOptions.defaults().withTimeout(Duration.ofMillis(1));
        for (Consumer<FlareDb> operation :
                List.<Consumer<FlareDb>>of(
                        db -> db.cluster().stores(),
                        db -> db.tso().next(),
                        db -> db.raw().get(Bytes.utf8("k")))) {
            try (FlareDb db = FlareDb.connect("127.0.0.1:" + server.getLocalPort(), options)) {
                assertThatThrownBy(() -> operation.accept(db))
                        .isInstanceOf(UnavailableException.class)
                        .hasMessageContaining("the deadline passed in the client");
            }
        }
    }

    @Test
    void reportsADeadlineThatTheClientNoticedLate() {
        assertThat(Deadline.after(Duration.ofDays(1)).remoteTimeoutSuffix())
                .doesNotContain("paused");
        assertThat(Deadline.after(Duration.ofSeconds(-2)).remoteTimeoutSuffix())
                .contains("the client itself was paused or busy");
    }

    private void awaitExplanation(String expected) {
        await().atMost(DEADLINE)
                .until(() -> describe(startCall(Duration.ofMillis(50))), expected::equals);
    }

    private CompletableFuture<?> startCall(Duration timeout) {
        return UnaryCall.start(
                        channel,
                        PlacementDriverGrpc.getGetClusterInfoMethod(),
                        GetClusterInfoRequest.getDefaultInstance(),
                        timeout.toNanos())
                .result();
    }

    private String describe(CompletableFuture<?> call) {
        Throwable failure = Objects.requireNonNull(call.handle((value, error) -> error).join());
        return ((CallFailedException) failure).explainedBy(progress).describe();
    }
}
