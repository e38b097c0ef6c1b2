package io.flaredb.rpc;

import com.google.common.net.InetAddresses;
import io.flaredb.net.HostAndPort;
import io.flaredb.net.connect.HostResolver;
import io.flaredb.net.connect.IdleRaceInterceptor;
import io.flaredb.net.connect.PeerMarker;
import io.flaredb.net.connect.UserAgents;
import io.grpc.ChannelCredentials;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import io.grpc.netty.shaded.io.netty.channel.ChannelOption;
import java.security.Security;
import java.util.concurrent.TimeUnit;

/**
 * Creates the gRPC channels that FlareDB servers use to connect to each other. A channel resolves
 * its host name again after a failure; see {@link HostResolver}.
 */
public final class RpcChannel {

    private static final long KEEPALIVE_SECONDS = 10;

    /**
     * Bounds a connection attempt to a host that drops packets, so that the next call can retry.
     */
    private static final int CONNECT_TIMEOUT_MILLIS = 2_000;

    private RpcChannel() {}

    /**
     * Disables the JVM's address cache, which would hide a host's new IP address for 30 s. This
     * affects the whole process, and works only before its first lookup.
     */
    public static void disableJvmAddressCache() {
        Security.setProperty("networkaddress.cache.ttl", "0");
        Security.setProperty("networkaddress.cache.negative.ttl", "0");
    }

    /**
     * Returns a builder for a channel that connects on its first call. The caller may set the
     * executor and the event loops.
     */
    public static NettyChannelBuilder to(HostAndPort address, ChannelCredentials credentials) {
        NettyChannelBuilder builder = forClientRequests(address, credentials);
        PeerMarker.addTo(builder);
        return builder;
    }

    /** Like {@link #to}, but the receiver serves the connection on its event loops for clients. */
    public static NettyChannelBuilder forClientRequests(
            HostAndPort address, ChannelCredentials credentials) {
        HostResolver resolver = new HostResolver(address.host(), address.port());
        NettyChannelBuilder builder =
                NettyChannelBuilder.forAddress(
                        address.host(), address.port(), MonitoredTlsNegotiator.wrap(credentials));
        if (InetAddresses.isInetAddress(address.host())) {
            builder.offloadExecutor(
                    Runnable::run); // Its lookup cannot block, so it needs no thread.
        }
        return resolver.install(builder.intercept(new IdleRaceInterceptor()))
                .userAgent(UserAgents.STORE) // May use the reserved slots.
                .proxyDetector(target -> null) // Ignore the JVM's HTTPS proxy settings.
                .withOption(ChannelOption.CONNECT_TIMEOUT_MILLIS, CONNECT_TIMEOUT_MILLIS)
                // Keepalive pings detect a host that disappeared without closing the connection.
                .keepAliveTime(KEEPALIVE_SECONDS, TimeUnit.SECONDS)
                .keepAliveWithoutCalls(true); // Also detects a stalled HTTP/2 handshake.
    }
}
