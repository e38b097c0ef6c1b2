package io.flaredb.rpc;

import com.google.protobuf.Empty;
import io.flaredb.rpc.auth.AccessRule;
import io.flaredb.rpc.connection.ProtocolSniffer;
import io.grpc.ServerMethodDefinition;
import io.grpc.Status;
import io.grpc.netty.shaded.io.netty.buffer.Unpooled;
import io.grpc.netty.shaded.io.netty.channel.Channel;
import io.grpc.netty.shaded.io.netty.channel.ChannelHandlerContext;
import io.grpc.netty.shaded.io.netty.channel.ChannelInboundHandlerAdapter;
import io.grpc.netty.shaded.io.netty.channel.socket.DuplexChannel;
import io.grpc.netty.shaded.io.netty.handler.ssl.ApplicationProtocolNames;
import io.grpc.netty.shaded.io.netty.handler.ssl.SslHandler;
import io.grpc.netty.shaded.io.netty.util.ReferenceCountUtil;
import java.nio.charset.StandardCharsets;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** Tells the clients of etcd, which uses the same default port, where its API is. Thread-safe. */
final class WrongPortResponder {
    private static final String MESSAGE =
            "flaredb: this port serves FlareDB's own gRPC API; for the etcd API, start the node with --etcd-addr and connect to that address";

    private static final List<String> ETCD_PACKAGES =
            List.of("etcdserverpb.", "v3lockpb.", "v3electionpb.");

    private static final ServerMethodDefinition<Empty, Empty> REJECTION =
            RejectedMethods.define(
                    AccessRule.WRONG_PORT_METHOD, Status.UNIMPLEMENTED.withDescription(MESSAGE));

    private WrongPortResponder() {}

    /** Returns the rejection of a method if it belongs to etcd's API, and otherwise null. */
    static @Nullable ServerMethodDefinition<?, ?> lookupMethod(String name) {
        return ETCD_PACKAGES.stream().anyMatch(name::startsWith) ? REJECTION : null;
    }

    /**
     * Makes a connection without TLS respond to HTTP/1 with an error in the format of etcd's
     * gateway.
     */
    static void addTo(Channel channel) {
        channel.pipeline()
                .addLast(
                        new ProtocolSniffer(
                                RpcServer.HANDSHAKE_TIMEOUT, () -> List.of(new Http1Rejection())));
    }

    /** Like {@link #addTo}, for a connection whose TLS handshake has just succeeded. */
    static void addAfterHandshake(Channel channel) {
        ChannelHandlerContext tls = channel.pipeline().context(SslHandler.class);
        if (!ApplicationProtocolNames.HTTP_2.equals(
                ((SslHandler) tls.handler()).applicationProtocol())) {
            channel.pipeline().addAfter(tls.name(), null, new Http1Rejection());
        }
    }

    /** Discards the request. Closing before it has been read could discard the response too. */
    private static final class Http1Rejection extends ChannelInboundHandlerAdapter {
        @Override
        public void handlerAdded(ChannelHandlerContext context) {
            String body =
                    "{\"error\":\"%1$s\",\"code\":12,\"message\":\"%1$s\"}".formatted(MESSAGE);
            String response =
                    String.join(
                            "\r\n",
                            "HTTP/1.1 501 Not Implemented",
                            "Content-Type: application/json",
                            "Content-Length: " + body.length(),
                            "Connection: close",
                            "",
                            body);
            context.writeAndFlush(Unpooled.copiedBuffer(response, StandardCharsets.US_ASCII))
                    .addListener(_ -> ((DuplexChannel) context.channel()).shutdownOutput());
        }

        @Override
        public void userEventTriggered(ChannelHandlerContext context, Object event) {
            // gRPC would close the connection if it learned of the handshake.
        }

        @Override
        public void channelRead(ChannelHandlerContext context, Object input) {
            ReferenceCountUtil.release(input);
        }
    }
}
