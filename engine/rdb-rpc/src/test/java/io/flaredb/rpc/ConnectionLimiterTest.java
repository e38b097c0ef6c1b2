package io.flaredb.rpc;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.flaredb.net.HostAndPort;
import io.flaredb.rpc.connection.ConnectionLimiter;
import io.flaredb.rpc.connection.ConnectionLimits;
import io.flaredb.rpc.time.TimeSource;
import io.grpc.CallOptions;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import io.grpc.health.v1.HealthCheckRequest;
import io.grpc.health.v1.HealthGrpc;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import io.grpc.netty.shaded.io.netty.channel.EventLoopGroup;
import io.grpc.stub.ClientCalls;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.io.IOException;
import java.net.Socket;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(60)
class ConnectionLimiterTest {
    private static final ConnectionLimits LIMITS = new ConnectionLimits(2, 4);
    private static final Duration NEVER = Duration.ofMinutes(10);
    private static final byte[] PREFACE =
            "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0".getBytes(US_ASCII);

    /** The {@code PeerMarker}: a limit of 8,219 bytes on headers. */
    private static final byte[] PEER_SETTINGS = {0, 6, 0, 0, 0x20, 0x1b};

    private final MeterRegistry metrics = new SimpleMeterRegistry();
    private final AtomicLong nanos = new AtomicLong();
    private final List<AutoCloseable> opened = new ArrayList<>();
    private final EventLoops loops = new EventLoops();
    private HostAndPort address = new HostAndPort("127.0.0.1", 0);

    @AfterEach
    void stop() throws Exception {
        for (AutoCloseable each : opened.reversed()) {
            each.close();
        }
    }

    @Test
    void rejectsExcessClientUntilAnotherDisconnects() {
        start(NEVER);
        ManagedChannel first = call(client());
        ManagedChannel second = call(client());

        assertThatThrownBy(() -> call(client()))
                .hasMessageContainingAll(
                        "RESOURCE_EXHAUSTED", "too many connections", "maximum is 2");
        call(first);
        second.shutdownNow();
        awaitTrue(() -> open("client") == 1);
        call(client());
    }

    @Test
    void servesHealthChecksWhileClientsHoldEverySlot() {
        start(NEVER);
        call(client());
        call(client());

        assertThat(
                        HealthGrpc.newBlockingStub(client())
                                .check(HealthCheckRequest.getDefaultInstance()))
                .isNotNull();
        assertThat(open("client")).isEqualTo(2);
    }

    @Test
    void storeConnectsWhileClientsAndIdleSocketsHoldEverySlot() throws Exception {
        start(NEVER);
        ManagedChannel client = call(client());
        call(client());
        for (int i = 0; i < LIMITS.reserved(); i++) {
            socket().getOutputStream().write(PREFACE);
        }
        awaitTrue(() -> open("pending") == LIMITS.reserved());
        nanos.addAndGet(ConnectionLimiter.MIN_PENDING_TIME.toNanos());

        call(store());

        assertThat(open("store")).isEqualTo(1);
        call(client);
    }

    @Test
    void clientsDoNotTakeSlotsThatRestartingStoreNeeds() {
        start(NEVER);
        for (int i = 0; i < LIMITS.reserved(); i++) {
            call(store());
        }

        assertThatThrownBy(() -> call(client())).hasMessageContaining("too many connections");
    }

    @Test
    void burstOfConnectionsDoesNotExceedLimit() throws Exception {
        start(NEVER);
        for (int i = 0; i < 100; i++) {
            socket();
        }

        awaitTrue(() ->
                metrics.get("flaredb.connections.rejected").functionCounter().count()
                        == 100 - LIMITS.total());
        assertThat(open("pending")).isEqualTo(LIMITS.total());
        Socket excess = socket();
        assertThat(excess.getInputStream().read()).isEqualTo(-1);
    }

    @Test
    void closesConnectionThatMakesNoCall() throws Exception {
        start(Duration.ofMillis(200));

        Socket silent = socket();
        silent.setSoTimeout(30_000);

        assertThat(silent.getInputStream().readAllBytes()).hasSizeLessThan(1_000);
        awaitTrue(() -> open("pending") == 0);
    }

    @Test
    void servesAFirstCallThatHasWaitedForTheServerLongerThanTheTimeout() throws Exception {
        start(Duration.ofMillis(200));
        CompletableFuture<Void> peerLoops = block(loops.peerGroup());
        CompletableFuture<Void> acceptingLoops = block(loops.group());
        var store = new RawHttp2Client(socket(), PEER_SETTINGS);
        int stream = store.call(HealthGrpc.getCheckMethod().getFullMethodName());
        store.frame(RawHttp2Client.DATA, RawHttp2Client.END_STREAM, stream, new byte[5]);
        store.flush();

        acceptingLoops.complete(null);
        socket().getInputStream().readAllBytes(); // a later connection has timed out
        peerLoops.complete(null);

        assertThat(store.readData()).isNotEmpty();
    }

    /** Blocks the loops until the result is completed. */
    private CompletableFuture<Void> block(EventLoopGroup group) {
        var released = new CompletableFuture<Void>();
        opened.add(() -> released.complete(null));
        for (Executor loop : group) {
            var entered = new CompletableFuture<Void>();
            loop.execute(() -> {
                entered.complete(null);
                released.join();
            });
            entered.join();
        }
        return released;
    }

    private void start(Duration firstCallTimeout) {
        GatedService service = new GatedService();
        service.gate.countDown();
        RpcServer server =
                RpcServer.start(
                        address,
                        ServerEnvironment.DEFAULT
                                .withConnectionLimits(LIMITS)
                                .withMeterRegistry(metrics)
                                .withClock(new TimeSource(System::currentTimeMillis, nanos::get)),
                        List.of(service),
                        Duration.ofMillis(1),
                        loops,
                        firstCallTimeout,
                        Long.MAX_VALUE / 2);
        opened.add(server);
        address = server.address();
    }

    private ManagedChannel client() {
        return track(
                NettyChannelBuilder.forAddress(address.host(), address.port())
                        .usePlaintext()
                        .build());
    }

    private ManagedChannel store() {
        return track(RpcChannel.to(address, InsecureChannelCredentials.create()).build());
    }

    private ManagedChannel track(ManagedChannel channel) {
        opened.add(channel::shutdownNow);
        return channel;
    }

    private Socket socket() throws IOException {
        Socket socket = new Socket(address.host(), address.port());
        opened.add(socket);
        return socket;
    }

    private static ManagedChannel call(ManagedChannel channel) {
        ClientCalls.blockingUnaryCall(
                channel,
                GatedService.WAIT,
                CallOptions.DEFAULT,
                HealthCheckRequest.getDefaultInstance());
        return channel;
    }

    private long open(String kind) {
        return (long) metrics.get("flaredb.connections").tag("kind", kind).gauge().value();
    }

    private static void awaitTrue(Callable<Boolean> condition) {
        await().pollInterval(Duration.ofMillis(5)).atMost(Duration.ofSeconds(30)).until(condition);
    }
}
