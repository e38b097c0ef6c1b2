package io.flaredb.rpc;

import io.grpc.ChannelCredentials;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import io.grpc.netty.shaded.io.netty.channel.ChannelOption;
import java.util.concurrent.TimeUnit;

/** Creates the gRPC channels that FlareDB servers use to connect to each other. */
public final class RpcChannel {
    private static final long KEEPALIVE_SECONDS = 10;

    /**
     * Bounds a connection attempt to a host that drops packets, so that the next call can retry.
     */
    private static final int CONNECT_TIMEOUT_MILLIS = 2_000;

    private RpcChannel() {}

    /**
     * Returns a builder for a channel that connects on its first call. The caller may set the
     * executor and the event loops.
     */
    public static NettyChannelBuilder to(HostAndPort address, ChannelCredentials credentials) {
        return NettyChannelBuilder.forAddress(address.host(), address.port(), credentials)
                .proxyDetector(target -> null) // Ignore the JVM's HTTPS proxy settings.
                .withOption(ChannelOption.CONNECT_TIMEOUT_MILLIS, CONNECT_TIMEOUT_MILLIS)
                // Keepalive pings detect a host that disappeared without closing the connection.
                .keepAliveTime(KEEPALIVE_SECONDS, TimeUnit.SECONDS)
                .keepAliveWithoutCalls(true); // Also detects a stalled HTTP/2 handshake.
    }
}
