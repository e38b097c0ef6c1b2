package io.flaredb.client.transport;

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

/**
 * Tracks the activity and health of one channel, and detaches its calls from the caller's gRPC
 * context. Thread-safe.
 *
 * <p>If the application is itself serving a gRPC request, calls would otherwise be cancelled with
 * that request, including streams that other operations share.
 */
final class ChannelActivityInterceptor implements ClientInterceptor {
    private volatile long lastReceivedNanos =
            System.nanoTime(); // time of the last received message
    private volatile long lastSentNanos = lastReceivedNanos; // time of the last sent message
    private volatile boolean broken;

    /** Returns whether a message was received, or the channel was created, within this period. */
    boolean hasReceivedWithin(long withinNanos) {
        return System.nanoTime() - lastReceivedNanos < withinNanos;
    }

    /** Returns whether a message was sent, or the channel was created, within this period. */
    boolean hasSentWithin(long withinNanos) {
        return System.nanoTime() - lastSentNanos < withinNanos;
    }

    /**
     * Returns whether the channel may have failed permanently. After an internal error, such as a
     * failure to create a thread, gRPC enters panic mode and fails every call immediately
     * (grpc/grpc-java issue 6421).
     */
    boolean isBroken() {
        return broken;
    }

    @Override
    public <Q, R> ClientCall<Q, R> interceptCall(
            MethodDescriptor<Q, R> method, CallOptions options, Channel next) {
        Context callerContext = Context.ROOT.attach();
        try {
            return new SimpleForwardingClientCall<>(next.newCall(method, options)) {
                @Override
                public void start(Listener<R> listener, Metadata headers) {
                    super.start(new ActivityListener<>(listener), headers);
                }

                @Override
                public void sendMessage(Q message) {
                    lastSentNanos = System.nanoTime();
                    super.sendMessage(message);
                }
            };
        } finally {
            Context.ROOT.detach(callerContext);
        }
    }

    private final class ActivityListener<R> extends SimpleForwardingClientCallListener<R> {
        private boolean headersReceived;

        ActivityListener(ClientCall.Listener<R> delegate) {
            super(delegate);
        }

        @Override
        public void onHeaders(Metadata headers) {
            headersReceived = true;
            super.onHeaders(headers);
        }

        @Override
        public void onClose(Status status, Metadata trailers) {
            if (!headersReceived && status.getCode() == Status.Code.INTERNAL) {
                broken = true;
            }
            super.onClose(status, trailers);
        }

        @Override
        public void onMessage(R message) {
            lastReceivedNanos = System.nanoTime();
            super.onMessage(message);
        }
    }
}
