package io.flaredb.rpc.tunnel;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import com.google.protobuf.ByteString;
import io.flaredb.net.HostAndPort;
import io.flaredb.proto.tunnel.OpenTunnelRequest;
import io.flaredb.proto.tunnel.OpenTunnelResponse;
import io.flaredb.proto.tunnel.TunnelGrpc;
import io.flaredb.rpc.EventLoops;
import io.flaredb.rpc.RpcServer;
import io.flaredb.rpc.ServerEnvironment;
import io.flaredb.rpc.address.ServerAddress;
import io.flaredb.rpc.connection.ConnectionLimits;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import io.grpc.stub.BlockingClientCall;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(60)
class TunnelServiceTest {
    private static final String CLOSED = "127.0.0.1:1";

    private final ServerSocket target = new ServerSocket(0, 50, InetAddress.getLoopbackAddress());
    private final String targetAddress = "127.0.0.1:" + target.getLocalPort();

    /** Has one slot for the test's connection, and one for a tunnel. */
    private final RpcServer server =
            RpcServer.start(
                    new HostAndPort("127.0.0.1", 0),
                    ServerEnvironment.DEFAULT.withConnectionLimits(new ConnectionLimits(2, 2)),
                    List.of(),
                    Duration.ofSeconds(5),
                    new EventLoops());

    private final ManagedChannel channel =
            Grpc.newChannelBuilder(server.address().toString(), InsecureChannelCredentials.create())
                    .build();

    TunnelServiceTest() throws IOException {
        TunnelService.serve(server, ServerAddress.of(server.address()))
                .addView(() -> 7, Set.of(targetAddress, CLOSED)::contains);
    }

    @AfterEach
    void stop() throws IOException {
        channel.shutdownNow();
        server.close();
        target.close();
    }

    @Test
    void rejectsAnAddressOutsideTheCluster() {
        assertThatThrownBy(() -> open("localhost:" + target.getLocalPort()))
                .hasMessageContaining("NOT_FOUND");
    }

    @Test
    void tunnelTakesAClientSlotUntilItEnds() throws Exception {
        assertThatThrownBy(() -> open(CLOSED)).hasMessage("UNAVAILABLE: connection refused");
        var first = open(targetAddress);
        assertThatThrownBy(() -> open(targetAddress)).hasMessageContaining("RESOURCE_EXHAUSTED");

        first.cancel("done", null);

        try (Socket socket = target.accept()) {
            assertThat(socket.getInputStream().read()).isEqualTo(-1);
        }
        await().ignoreExceptions().untilAsserted(() -> open(targetAddress));
    }

    @Test
    void deliversAllDataBeforeItEnds() throws Exception {
        var tunnel = open(targetAddress);
        try (Socket socket = target.accept()) {
            socket.getOutputStream().write(42);
        }

        assertThat(Objects.requireNonNull(tunnel.read()).getData().toByteArray())
                .containsExactly(42);
        assertThat(tunnel.read()).isNull();
    }

    @Test
    void stopsReadingWhileTheTargetDoesNotRead() throws Exception {
        var tunnel = open(targetAddress);
        OpenTunnelRequest largest = data(64 * 1024);

        for (int sent = 0; sent < 2_000; sent++) {
            try {
                assertThat(tunnel.write(largest, 500, TimeUnit.MILLISECONDS)).isTrue();
            } catch (TimeoutException blocked) {
                return;
            }
        }
        throw new AssertionError("the relay has buffered 125 MiB");
    }

    @Test
    void rejectsAnOversizedMessage() throws Exception {
        var tunnel = open(targetAddress);
        tunnel.write(data(64 * 1024 + 1));

        assertThatThrownBy(tunnel::read).hasMessageContaining("INVALID_ARGUMENT");
    }

    private static OpenTunnelRequest data(int bytes) {
        return OpenTunnelRequest.newBuilder().setData(ByteString.copyFrom(new byte[bytes])).build();
    }

    private BlockingClientCall<OpenTunnelRequest, OpenTunnelResponse> open(String address)
            throws Exception {
        var tunnel = TunnelGrpc.newBlockingV2Stub(channel).openTunnel();
        tunnel.write(OpenTunnelRequest.newBuilder().setAddress(address).build());
        assertThat(tunnel.read()).isEqualTo(OpenTunnelResponse.getDefaultInstance());
        return tunnel;
    }
}
