package io.flaredb.client.internal.transport;

import io.flaredb.net.connect.TlsFailure;
import io.flaredb.proto.tunnel.TunnelGrpc;
import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.ClientInterceptor;
import io.grpc.Context;
import io.grpc.ForwardingClientCall.SimpleForwardingClientCall;
import io.grpc.ForwardingClientCallListener.SimpleForwardingClientCallListener;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import io.grpc.netty.shaded.io.netty.buffer.ByteBuf;
import io.grpc.netty.shaded.io.netty.channel.ChannelHandler;
import io.grpc.netty.shaded.io.netty.channel.ChannelHandlerContext;
import io.grpc.netty.shaded.io.netty.channel.ChannelInboundHandlerAdapter;

/**
 * Tracks the activity and health of one channel, and detaches its calls from the caller's gRPC
 * context. Thread-safe.
 *
 * <p>If the application is itself serving a gRPC request, calls would otherwise be cancelled with
 * that request, including streams that other operations share.
 */
final class ChannelActivityInterceptor implements ClientInterceptor {
    /** A response that is still incomplete after this many bytes counts as a bulk transfer. */
    private static final int BULK_BYTES = 16 * 1024;

    private volatile long lastReceivedNanos =
            System.nanoTime(); // time of the last received message
    private volatile long lastSentNanos = lastReceivedNanos; // time of the last sent message
    private volatile long lastReadNanos = lastReceivedNanos; // time of the last socket read
    private volatile long lastBulkReadNanos = lastReceivedNanos;
    private long bytesSinceMessage; // event loop only
    private volatile boolean broken;
    private final Context.CancellableContext streams = Context.ROOT.withCancellation();

    /** Fails the channel's streams, so that their owners reopen them. Unary calls continue. */
    void cancelStreams() {
        streams.cancel(
                Status.UNAVAILABLE
                        .withDescription("the client has changed its route")
                        .asException());
    }

    /** Returns a handler that records the reads of one of the channel's sockets. */
    ChannelHandler newSocketObserver() {
        return new ChannelInboundHandlerAdapter() {
            @Override
            public void channelRead(ChannelHandlerContext context, Object data) {
                lastReadNanos = System.nanoTime();
                bytesSinceMessage += ((ByteBuf) data).readableBytes();
                if (bytesSinceMessage > BULK_BYTES) {
                    lastBulkReadNanos = lastReadNanos;
                }
                context.fireChannelRead(data);
            }
        };
    }

    /** Returns the time since any data arrived. */
    long nanosSinceRead() {
        return System.nanoTime() - lastReadNanos;
    }

    /** Returns the time since part of a large response arrived, which can delay other responses. */
    long nanosSinceBulkRead() {
        return System.nanoTime() - lastBulkReadNanos;
    }

    /** Returns the time since a message other than the response to a probe arrived. */
    long nanosSinceResponse() {
        return System.nanoTime() - lastReceivedNanos;
    }

    /** Returns whether a message was received, or the channel was created, within this period. */
    boolean hasReceivedWithin(long withinNanos) {
        return nanosSinceResponse() < withinNanos;
    }

    /** Returns whether a message was sent, or the channel was created, within this period. */
    boolean hasSentWithin(long withinNanos) {
        return System.nanoTime() - lastSentNanos < withinNanos;
    }

    /**
     * Returns whether the channel may have failed permanently. After an internal error, such as a
     * failure to create a thread, gRPC enters panic mode and fails every call immediately
     * (grpc/grpc-java issue 6421). After a TLS failure, gRPC repeats that failure until it has
     * reconnected, although the certificates may have been corrected.
     */
    boolean isBroken() {
        return broken;
    }

    @Override
    public <Q, R> ClientCall<Q, R> interceptCall(
            MethodDescriptor<Q, R> method, CallOptions options, Channel next) {
        Context context =
                method.getType() == MethodDescriptor.MethodType.UNARY ? Context.ROOT : streams;
        Context callerContext = context.attach();
        try {
            return new SimpleForwardingClientCall<>(next.newCall(method, options)) {
                @Override
                public void start(Listener<R> listener, Metadata headers) {
                    super.start(
                            new ActivityListener<>(
                                    listener, method.equals(TunnelGrpc.getCheckRouteMethod())),
                            headers);
                }

                @Override
                public void sendMessage(Q message) {
                    lastSentNanos = System.nanoTime();
                    super.sendMessage(message);
                }
            };
        } finally {
            context.detach(callerContext);
        }
    }

    private final class ActivityListener<R> extends SimpleForwardingClientCallListener<R> {
        private final boolean isProbe;
        private boolean headersReceived;

        ActivityListener(ClientCall.Listener<R> delegate, boolean isProbe) {
            super(delegate);
            this.isProbe = isProbe;
        }

        @Override
        public void onHeaders(Metadata headers) {
            headersReceived = true;
            super.onHeaders(headers);
        }

        @Override
        public void onClose(Status status, Metadata trailers) {
            if (!headersReceived
                    && (status.getCode() == Status.Code.INTERNAL
                            || TlsFailure.of(status) != null)) {
                broken = true;
            }
            super.onClose(status, trailers);
        }

        @Override
        public void onMessage(R message) {
            if (!isProbe) {
                lastReceivedNanos = System.nanoTime();
            }
            bytesSinceMessage = 0;
            super.onMessage(message);
        }
    }
}
