package io.flaredb.net.connect;

import io.grpc.Attributes;
import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.ClientInterceptor;
import io.grpc.ClientStreamTracer;
import io.grpc.ForwardingClientCall.SimpleForwardingClientCall;
import io.grpc.ForwardingClientCallListener.SimpleForwardingClientCallListener;
import io.grpc.Grpc;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import java.net.SocketAddress;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.BiConsumer;
import org.jspecify.annotations.Nullable;

/**
 * Detects an open connection to an IP address that the host no longer has. Either another store
 * responds there, or nothing does. Thread-safe.
 *
 * <p>A call is aborted only if the server has stopped responding and the name has moved. A slow
 * server keeps its calls, and so does a name that returns different addresses on every lookup.
 */
final class StaleAddressDetector implements ClientInterceptor {
    private static final long UNRESPONSIVE_NANOS = TimeUnit.SECONDS.toNanos(1);

    private static final Status MOVED =
            Status.UNAVAILABLE.withDescription("its name has moved to another IP address");

    private final String host;
    private final Runnable onUnresponsive;
    private final BiConsumer<SocketAddress, String> onWrongServer;
    private final Set<TrackedCall<?, ?>> calls = ConcurrentHashMap.newKeySet();

    private volatile boolean awaitingResponse; // a message was sent after the last one received
    private volatile long awaitingSinceNanos;

    /**
     * Creates the detector of one channel.
     *
     * @param onUnresponsive runs for each message that is sent to an unresponsive server
     * @param onWrongServer receives the address and the host name of a server that rejected a call
     */
    StaleAddressDetector(
            String host, Runnable onUnresponsive, BiConsumer<SocketAddress, String> onWrongServer) {
        this.host = host;
        this.onUnresponsive = onUnresponsive;
        this.onWrongServer = onWrongServer;
    }

    /** Aborts the calls to an unresponsive address that is not among the host's addresses. */
    void onResolved(List<SocketAddress> addresses) {
        if (isUnresponsive()) {
            for (TrackedCall<?, ?> call : calls) {
                SocketAddress remote = call.tracer.remote;
                if (remote != null && !addresses.contains(remote)) {
                    call.abort();
                }
            }
        }
    }

    private boolean isUnresponsive() {
        return awaitingResponse && System.nanoTime() - awaitingSinceNanos >= UNRESPONSIVE_NANOS;
    }

    private void onSend() {
        if (!awaitingResponse) {
            awaitingSinceNanos = System.nanoTime();
            awaitingResponse = true;
        } else if (isUnresponsive()) {
            onUnresponsive.run();
        }
    }

    @Override
    public <Q, R> ClientCall<Q, R> interceptCall(
            MethodDescriptor<Q, R> method, CallOptions options, Channel next) {
        AddressTracer tracer = new AddressTracer();
        return new TrackedCall<>(
                next.newCall(method, options.withStreamTracerFactory(tracer)), tracer);
    }

    /** Records the address of the connection that a call uses. */
    private static final class AddressTracer extends ClientStreamTracer.Factory {
        private volatile @Nullable SocketAddress remote;

        @Override
        public ClientStreamTracer newClientStreamTracer(
                ClientStreamTracer.StreamInfo info, Metadata headers) {
            return new ClientStreamTracer() {
                @Override
                public void streamCreated(Attributes transport, Metadata headers) {
                    remote = transport.get(Grpc.TRANSPORT_ATTR_REMOTE_ADDR);
                }
            };
        }
    }

    private final class TrackedCall<Q, R> extends SimpleForwardingClientCall<Q, R> {
        private final AddressTracer tracer;
        private volatile boolean aborted;

        TrackedCall(ClientCall<Q, R> delegate, AddressTracer tracer) {
            super(delegate);
            this.tracer = tracer;
        }

        void abort() {
            aborted = true;
            cancel(MOVED.getDescription(), null);
        }

        @Override
        public void start(Listener<R> listener, Metadata headers) {
            headers.put(TargetHostCheck.TARGET_HOST, host);
            calls.add(this);
            super.start(
                    new SimpleForwardingClientCallListener<>(listener) {
                        @Override
                        public void onMessage(R message) {
                            awaitingResponse = false;
                            super.onMessage(message);
                        }

                        @Override
                        public void onClose(Status status, Metadata trailers) {
                            onClosed(trailers);
                            super.onClose(aborted && !status.isOk() ? MOVED : status, trailers);
                        }
                    },
                    headers);
        }

        private void onClosed(Metadata trailers) {
            calls.remove(this);
            String actualHost = trailers.get(TargetHostCheck.ACTUAL_HOST);
            SocketAddress remote = tracer.remote;
            if (actualHost != null && remote != null) {
                onWrongServer.accept(remote, actualHost);
            }
        }

        @Override
        public void sendMessage(Q message) {
            onSend();
            try {
                super.sendMessage(message);
            } catch (IllegalStateException e) {
                rethrowUnlessAborted(e);
            }
        }

        @Override
        public void halfClose() {
            try {
                super.halfClose();
            } catch (IllegalStateException e) {
                rethrowUnlessAborted(e);
            }
        }

        /** The caller learns of an abort from its listener, as it does of a broken connection. */
        private void rethrowUnlessAborted(IllegalStateException e) {
            if (!aborted) {
                throw e;
            }
        }
    }
}
