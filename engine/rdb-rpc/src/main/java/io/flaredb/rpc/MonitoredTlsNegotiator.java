package io.flaredb.rpc;

import io.flaredb.net.tls.PeerTrustMonitor;
import io.flaredb.net.tls.TlsFiles;
import io.grpc.ChannelCredentials;
import io.grpc.netty.shaded.io.grpc.netty.GrpcHttp2ConnectionHandler;
import io.grpc.netty.shaded.io.grpc.netty.InternalNettyChannelCredentials;
import io.grpc.netty.shaded.io.grpc.netty.InternalProtocolNegotiator;
import io.grpc.netty.shaded.io.grpc.netty.InternalProtocolNegotiator.ProtocolNegotiator;
import io.grpc.netty.shaded.io.netty.channel.ChannelHandler;
import io.grpc.netty.shaded.io.netty.channel.ChannelHandlerAdapter;
import io.grpc.netty.shaded.io.netty.channel.ChannelHandlerContext;
import io.grpc.netty.shaded.io.netty.util.AsciiString;

/**
 * Gives each connection of a gRPC channel a {@link PeerTrustMonitor}. It uses gRPC's internal API,
 * because a channel factory requires that the channel has its own event loops.
 */
final class MonitoredTlsNegotiator implements ProtocolNegotiator {
    private final ProtocolNegotiator tls;
    private final TlsFiles files;

    MonitoredTlsNegotiator(ProtocolNegotiator tls, TlsFiles files) {
        this.tls = tls;
        this.files = files;
    }

    /** Returns other credentials than those of {@link TlsFiles} unchanged. */
    static ChannelCredentials wrap(ChannelCredentials credentials) {
        TlsFiles files = TlsFiles.sourceOf(credentials);
        if (files == null) {
            return credentials;
        }
        InternalProtocolNegotiator.ClientFactory factory =
                InternalNettyChannelCredentials.toNegotiator(credentials);
        return InternalNettyChannelCredentials.create(
                new InternalProtocolNegotiator.ClientFactory() {
                    @Override
                    public ProtocolNegotiator newNegotiator() {
                        return new MonitoredTlsNegotiator(factory.newNegotiator(), files);
                    }

                    @Override
                    public int getDefaultPort() {
                        return factory.getDefaultPort();
                    }
                });
    }

    @Override
    public ChannelHandler newHandler(GrpcHttp2ConnectionHandler grpc) {
        ChannelHandler negotiation = tls.newHandler(grpc);
        return new ChannelHandlerAdapter() {
            @Override
            public void handlerAdded(ChannelHandlerContext context) {
                PeerTrustMonitor.install(context.channel(), files);
                context.pipeline().replace(this, null, negotiation);
            }
        };
    }

    @Override
    public AsciiString scheme() {
        return tls.scheme();
    }

    @Override
    public void close() {
        tls.close();
    }
}
