package io.flaredb.compare.baseline;

import io.grpc.ManagedChannel;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import java.net.InetAddress;
import java.net.InetSocketAddress;

/** Creates channels to an {@link EchoServer}. */
final class EchoChannel {
    private EchoChannel() {}

    /**
     * Callbacks run on the event loop, because dispatching to another thread costs more than the
     * echo.
     */
    static ManagedChannel open(int port) {
        return NettyChannelBuilder.forAddress(
                        new InetSocketAddress(InetAddress.getLoopbackAddress(), port))
                .usePlaintext()
                .directExecutor()
                .build();
    }
}
