package io.flaredb.cli.node;

import io.grpc.ChannelCredentials;
import io.grpc.netty.shaded.io.grpc.netty.GrpcHttp2ConnectionHandler;
import io.grpc.netty.shaded.io.grpc.netty.InternalNettyChannelCredentials;
import io.grpc.netty.shaded.io.grpc.netty.InternalProtocolNegotiator.ClientFactory;
import io.grpc.netty.shaded.io.grpc.netty.InternalProtocolNegotiator.ProtocolNegotiator;
import io.grpc.netty.shaded.io.netty.channel.ChannelDuplexHandler;
import io.grpc.netty.shaded.io.netty.channel.ChannelHandler;
import io.grpc.netty.shaded.io.netty.channel.ChannelHandlerAdapter;
import io.grpc.netty.shaded.io.netty.channel.ChannelHandlerContext;
import io.grpc.netty.shaded.io.netty.channel.ChannelPromise;
import io.grpc.netty.shaded.io.netty.channel.socket.SocketChannel;
import io.grpc.netty.shaded.io.netty.util.AsciiString;
import io.grpc.netty.shaded.io.netty.util.ReferenceCountUtil;
import java.net.InetSocketAddress;
import java.net.SocketAddress;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.IntUnaryOperator;

/**
 * Drops or redirects the TCP traffic of one client, by destination port. It enters the client
 * through its credentials, so the servers in the same process still reach each other.
 */
final class ClientFirewall {
    /** The ports whose packets are dropped. An affected connection never recovers. */
    final Set<Integer> dropped = ConcurrentHashMap.newKeySet();

    /** The ports whose responses are dropped, although the requests arrive. */
    final Set<Integer> muted = ConcurrentHashMap.newKeySet();

    /** The ports to which the client has tried to connect. */
    final Set<Integer> dialed = ConcurrentHashMap.newKeySet();

    /** Translates the port of each new connection. */
    volatile IntUnaryOperator redirect = port -> port;

    ChannelCredentials wrap(ChannelCredentials credentials) {
        ClientFactory factory = InternalNettyChannelCredentials.toNegotiator(credentials);
        return InternalNettyChannelCredentials.create(
                new ClientFactory() {
                    @Override
                    public ProtocolNegotiator newNegotiator() {
                        return new FilteringNegotiator(factory.newNegotiator());
                    }

                    @Override
                    public int getDefaultPort() {
                        return factory.getDefaultPort();
                    }
                });
    }

    private final class FilteringNegotiator implements ProtocolNegotiator {
        private final ProtocolNegotiator delegate;

        FilteringNegotiator(ProtocolNegotiator delegate) {
            this.delegate = delegate;
        }

        @Override
        public ChannelHandler newHandler(GrpcHttp2ConnectionHandler grpc) {
            ChannelHandler negotiation = delegate.newHandler(grpc);
            return new ChannelHandlerAdapter() {
                @Override
                public void handlerAdded(ChannelHandlerContext context) {
                    if (context.channel() instanceof SocketChannel) {
                        context.pipeline().addFirst(new Filter());
                    }
                    context.pipeline().replace(this, null, negotiation);
                }
            };
        }

        @Override
        public AsciiString scheme() {
            return delegate.scheme();
        }

        @Override
        public void close() {
            delegate.close();
        }
    }

    private final class Filter extends ChannelDuplexHandler {
        private int port;
        private boolean lostWrites;
        private boolean lostReads;

        @Override
        public void connect(
                ChannelHandlerContext context,
                SocketAddress remote,
                SocketAddress local,
                ChannelPromise promise)
                throws Exception {
            InetSocketAddress target = (InetSocketAddress) remote;
            port = target.getPort();
            dialed.add(port);
            super.connect(
                    context,
                    new InetSocketAddress(target.getAddress(), redirect.applyAsInt(port)),
                    local,
                    promise);
        }

        @Override
        public void write(ChannelHandlerContext context, Object data, ChannelPromise promise)
                throws Exception {
            lostWrites |= dropped.contains(port);
            if (lostWrites) {
                ReferenceCountUtil.release(data);
                promise.trySuccess();
            } else {
                super.write(context, data, promise);
            }
        }

        @Override
        public void channelRead(ChannelHandlerContext context, Object data) {
            lostReads |= dropped.contains(port) || muted.contains(port);
            if (lostReads) {
                ReferenceCountUtil.release(data);
            } else {
                context.fireChannelRead(data);
            }
        }
    }
}
