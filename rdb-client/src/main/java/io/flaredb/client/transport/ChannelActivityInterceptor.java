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
 * What all calls to one process have in common. Thread-safe.
 *
 * <p>They are the client's own: made while the program serves a gRPC request itself, they would
 * else end with that request, and a stream that many share with whichever opened it.
 */
final class ChannelActivityInterceptor implements ClientInterceptor {
    private volatile long answeredNanos = System.nanoTime(); // when the last message came
    private volatile long askedNanos = answeredNanos; // when the last one was sent
    private volatile boolean broken;

    /** Whether anything has come within that time, or there was no time for it yet. */
    boolean hasAnswered(long withinNanos) {
        return System.nanoTime() - answeredNanos < withinNanos;
    }

    /** Whether anything was sent within that time, or it is not that old. */
    boolean hasAsked(long withinNanos) {
        return System.nanoTime() - askedNanos < withinNanos;
    }

    /**
     * Whether the channel may have ended for good: gRPC gives one up whose own work fails, say for
     * want of a thread, and from then on ends each call at once (grpc/grpc-java issue 6421).
     */
    boolean isBroken() {
        return broken;
    }

    @Override
    public <Q, A> ClientCall<Q, A> interceptCall(
            MethodDescriptor<Q, A> method, CallOptions options, Channel next) {
        Context callers = Context.ROOT.attach();
        try {
            return new SimpleForwardingClientCall<>(next.newCall(method, options)) {
                @Override
                public void start(Listener<A> listener, Metadata headers) {
                    super.start(new Noting<>(listener), headers);
                }

                @Override
                public void sendMessage(Q message) {
                    askedNanos = System.nanoTime();
                    super.sendMessage(message);
                }
            };
        } finally {
            Context.ROOT.detach(callers);
        }
    }

    private final class Noting<A> extends SimpleForwardingClientCallListener<A> {
        private boolean greeted;

        Noting(ClientCall.Listener<A> told) {
            super(told);
        }

        @Override
        public void onHeaders(Metadata headers) {
            greeted = true;
            super.onHeaders(headers);
        }

        @Override
        public void onClose(Status status, Metadata trailers) {
            if (!greeted && status.getCode() == Status.Code.INTERNAL) {
                broken = true;
            }
            super.onClose(status, trailers);
        }

        @Override
        public void onMessage(A message) {
            answeredNanos = System.nanoTime();
            super.onMessage(message);
        }
    }
}
