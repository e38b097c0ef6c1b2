package io.flaredb.net.connect;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.google.common.net.InetAddresses;
import io.flaredb.proto.pd.GetClusterInfoRequest;
import io.flaredb.proto.pd.GetClusterInfoResponse;
import io.flaredb.proto.pd.GetTsoRequest;
import io.flaredb.proto.pd.GetTsoResponse;
import io.flaredb.proto.pd.PlacementDriverGrpc;
import io.grpc.ManagedChannel;
import io.grpc.Server;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import io.grpc.stub.StreamObserver;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.UnknownHostException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Moves a name between servers on 127.0.0.2 and 127.0.0.3, which respond with their last byte. */
class HostResolverTest {
    /** Shorter than the 30 s for which gRPC's own resolver keeps an address. */
    private static final Duration DEADLINE = Duration.ofSeconds(25);

    private static final String NAME = "store.example";

    private final List<Server> servers = new ArrayList<>();
    private final Set<String> lookupThreads = ConcurrentHashMap.newKeySet();
    private final AtomicInteger lookups = new AtomicInteger();
    private final CompletableFuture<Void> streamOpened = new CompletableFuture<>();
    private volatile List<InetAddress> addresses = List.of();
    private int port;

    @SuppressWarnings("NullAway.Init")
    private ManagedChannel channel;

    @BeforeEach
    void start() throws IOException {
        port = serve(3, NAME).getPort();
        channel =
                new HostResolver(NAME, port, this::lookUp)
                        .install(NettyChannelBuilder.forAddress(NAME, port))
                        .usePlaintext()
                        .directExecutor()
                        .build();
    }

    @AfterEach
    void stop() {
        channel.shutdownNow();
        servers.forEach(Server::shutdownNow);
    }

    @Test
    void followsANameThatMovesAndNeverResolvesOnAnEventLoop() throws IOException {
        Server former = serve(2, NAME);
        resolveTo(2);
        awaitResponseFrom(2);

        former.shutdownNow();
        resolveTo(3);

        awaitResponseFrom(3);
        assertThat(lookupThreads).allMatch(name -> name.startsWith("grpc-default-executor"));
    }

    @Test
    void connectsWhenAnUnknownNameAppears() {
        assertThat(call()).isEqualTo(ConnectFailures.UNKNOWN_HOST);

        resolveTo(3);

        awaitResponseFrom(3);
    }

    @Test
    void keepsTheLastAddressWhileLookupsFail() {
        resolveTo(3);
        awaitResponseFrom(3);

        resolveTo();
        channel.enterIdle();

        assertThat(call()).isEqualTo("3");
    }

    @Test
    void triesEveryAddressOfAName() {
        resolveTo(2, 3);

        assertThat(call()).isEqualTo("3");
    }

    @Test
    void leavesAnAddressThatBelongsToAnotherStore() throws IOException {
        serve(2, "other.example");
        resolveTo(2);
        assertThat(call()).isEqualTo("its name resolves to the IP address of other.example");

        resolveTo(2, 3);

        awaitResponseFrom(3);
    }

    @Test
    void abortsAnUnresponsiveStreamOnlyAfterTheNameHasMoved() throws IOException {
        serve(2, NAME);
        resolveTo(2);
        CompletableFuture<Status> closed = new CompletableFuture<>();
        StreamObserver<GetTsoRequest> stream =
                PlacementDriverGrpc.newStub(channel)
                        .streamTso(ignoring(error -> closed.complete(Status.fromThrowable(error))));
        streamOpened.join();
        await().atMost(DEADLINE)
                .until(() -> {
                    stream.onNext(GetTsoRequest.getDefaultInstance());
                    return lookups.get() > 2;
                });
        assertThat(closed).isNotDone();

        resolveTo(3);

        await().atMost(DEADLINE)
                .until(() -> {
                    stream.onNext(GetTsoRequest.getDefaultInstance());
                    return closed.isDone();
                });
        assertThat(closed.join().getCode()).isEqualTo(Status.Code.UNAVAILABLE);
        awaitResponseFrom(3);
    }

    private List<InetAddress> lookUp(String host) throws UnknownHostException {
        lookupThreads.add(Thread.currentThread().getName());
        lookups.incrementAndGet();
        List<InetAddress> current = addresses;
        if (current.isEmpty()) {
            throw new UnknownHostException(host);
        }
        return current;
    }

    private void resolveTo(int... lastBytes) {
        addresses = Arrays.stream(lastBytes).mapToObj(HostResolverTest::loopback).toList();
    }

    private static InetAddress loopback(int lastByte) {
        return InetAddresses.forString("127.0.0." + lastByte);
    }

    /** Retries as the client and the stores do. */
    private void awaitResponseFrom(int lastByte) {
        await().atMost(DEADLINE)
                .until(() -> {
                    channel.resetConnectBackoff();
                    return call().equals(Integer.toString(lastByte));
                });
    }

    /** Returns the last byte of the responding server's address, or the failure. */
    private String call() {
        try {
            return Long.toString(
                    PlacementDriverGrpc.newBlockingStub(channel)
                            .withDeadlineAfter(DEADLINE.toSeconds(), TimeUnit.SECONDS)
                            .getClusterInfo(GetClusterInfoRequest.getDefaultInstance())
                            .getClusterId());
        } catch (StatusRuntimeException e) {
            String reason = ConnectFailures.describe(e.getStatus());
            return reason == null ? String.valueOf(e.getStatus().getDescription()) : reason;
        }
    }

    private Server serve(int lastByte, String advertisedHost) throws IOException {
        Server server =
                NettyServerBuilder.forAddress(new InetSocketAddress(loopback(lastByte), port))
                        .intercept(new TargetHostCheck(advertisedHost))
                        .addService(
                                new PlacementDriverGrpc.PlacementDriverImplBase() {
                                    @Override
                                    public void getClusterInfo(
                                            GetClusterInfoRequest request,
                                            StreamObserver<GetClusterInfoResponse> response) {
                                        response.onNext(
                                                GetClusterInfoResponse.newBuilder()
                                                        .setClusterId(lastByte)
                                                        .build());
                                        response.onCompleted();
                                    }

                                    @Override
                                    public StreamObserver<GetTsoRequest> streamTso(
                                            StreamObserver<GetTsoResponse> responses) {
                                        streamOpened.complete(null);
                                        return ignoring(error -> {});
                                    }
                                })
                        .build()
                        .start();
        servers.add(server);
        return server;
    }

    private static <T> StreamObserver<T> ignoring(Consumer<Throwable> onError) {
        return new StreamObserver<>() {
            @Override
            public void onNext(T message) {}

            @Override
            public void onError(Throwable error) {
                onError.accept(error);
            }

            @Override
            public void onCompleted() {}
        };
    }
}
