package io.flaredb.rpc.memory;

import io.grpc.netty.shaded.io.netty.buffer.ByteBuf;
import io.grpc.netty.shaded.io.netty.channel.Channel;
import io.grpc.netty.shaded.io.netty.channel.ChannelDuplexHandler;
import io.grpc.netty.shaded.io.netty.channel.ChannelHandlerContext;
import io.grpc.netty.shaded.io.netty.channel.ChannelOutboundBuffer;
import io.grpc.netty.shaded.io.netty.channel.ChannelPromise;
import java.time.Duration;
import java.util.function.BooleanSupplier;
import java.util.function.LongSupplier;

/**
 * Closes a connection that causes much work, or does not read its responses, before any of its
 * calls has been authenticated. It precedes TLS in the pipeline, so it covers every protocol.
 * Confined to the connection's event loop.
 */
public final class AnonymousTrafficLimiter extends ChannelDuplexHandler {
    private static final Duration WINDOW = Duration.ofSeconds(10);

    /** Leaves room for a large request that is discarded because its token has expired. */
    private static final int MAX_BYTES_PER_WINDOW = 8 << 20;

    /** A read, a write or an HTTP/2 frame counts as at least this much. */
    private static final int EVENT_BYTES = 1 << 10;

    /** In addition to the socket's buffer. */
    private static final int MAX_UNSENT_BYTES = 16 << 10;

    private final BooleanSupplier isAuthenticated;
    private final LongSupplier nanoClock;
    private long windowStartNanos;
    private long usedBytes;

    public AnonymousTrafficLimiter(BooleanSupplier isAuthenticated, LongSupplier nanoClock) {
        this.isAuthenticated = isAuthenticated;
        this.nanoClock = nanoClock;
        this.windowStartNanos = nanoClock.getAsLong();
    }

    /** Closes the socket without waiting for the peer, unlike gRPC and TLS. */
    static void abort(Channel channel) {
        channel.unsafe().close(channel.newPromise());
    }

    boolean isAnonymous() {
        return !isAuthenticated.getAsBoolean();
    }

    /** Counts an event, and returns whether the connection may stay open. */
    boolean tryCharge(int bytes) {
        if (!isAnonymous()) {
            return true;
        }
        long now = nanoClock.getAsLong();
        if (now - windowStartNanos >= WINDOW.toNanos()) {
            windowStartNanos = now;
            usedBytes = 0;
        }
        usedBytes += Math.max(bytes, EVENT_BYTES);
        return usedBytes <= MAX_BYTES_PER_WINDOW;
    }

    @Override
    public void channelRead(ChannelHandlerContext context, Object message) {
        ByteBuf input = (ByteBuf) message;
        if (tryCharge(input.readableBytes())) {
            context.fireChannelRead(input);
        } else {
            input.release();
            abort(context.channel());
        }
    }

    @Override
    public void write(ChannelHandlerContext context, Object message, ChannelPromise promise) {
        tryCharge(0); // the next read closes the connection
        context.write(message, promise);
    }

    @Override
    public void channelReadComplete(ChannelHandlerContext context) {
        context.fireChannelReadComplete(); // flushes
        ChannelOutboundBuffer unsent = context.channel().unsafe().outboundBuffer();
        if (isAnonymous() && unsent != null && unsent.totalPendingWriteBytes() > MAX_UNSENT_BYTES) {
            abort(context.channel());
        }
    }
}
