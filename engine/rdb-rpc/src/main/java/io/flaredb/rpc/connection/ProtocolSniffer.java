package io.flaredb.rpc.connection;

import io.grpc.netty.shaded.io.grpc.netty.ProtocolNegotiationEvent;
import io.grpc.netty.shaded.io.netty.buffer.ByteBuf;
import io.grpc.netty.shaded.io.netty.channel.ChannelHandler;
import io.grpc.netty.shaded.io.netty.channel.ChannelHandlerContext;
import io.grpc.netty.shaded.io.netty.handler.codec.ByteToMessageDecoder;
import java.time.Duration;
import java.util.List;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Gives a connection to gRPC if it starts with the HTTP/2 preface, and otherwise to the handlers
 * for HTTP/1. gRPC stays idle until it receives its negotiation event, which this handler holds
 * back. Confined to the connection's event loop.
 */
public final class ProtocolSniffer extends ByteToMessageDecoder {
    /** "PRI ", which is not a method of HTTP/1. */
    private static final int HTTP2_START = 0x5052_4920;

    private final Duration timeout;
    private final Supplier<List<ChannelHandler>> http1;
    private @Nullable Object negotiation;
    private @Nullable SilenceTimeout timer;

    /**
     * @param timeout the time in which the first bytes must arrive
     */
    public ProtocolSniffer(Duration timeout, Supplier<List<ChannelHandler>> http1) {
        this.timeout = timeout;
        this.http1 = http1;
    }

    @Override
    public void handlerAdded(ChannelHandlerContext context) {
        timer = SilenceTimeout.start(context.channel(), timeout, context::close);
    }

    @Override
    protected void handlerRemoved0(ChannelHandlerContext context) {
        if (timer != null) {
            timer.cancel();
        }
    }

    @Override
    public void userEventTriggered(ChannelHandlerContext context, Object event) throws Exception {
        if (event instanceof ProtocolNegotiationEvent) {
            negotiation = event;
        } else {
            super.userEventTriggered(context, event);
        }
    }

    @Override
    protected void decode(ChannelHandlerContext context, ByteBuf input, List<Object> ignored) {
        if (input.readableBytes() < Integer.BYTES) {
            return;
        }
        if (input.getInt(input.readerIndex()) == HTTP2_START) {
            context.fireUserEventTriggered(negotiation);
        } else {
            http1.get()
                    .reversed()
                    .forEach(each -> context.pipeline().addAfter(context.name(), null, each));
        }
        context.pipeline().remove(this); // passes the input on
    }
}
