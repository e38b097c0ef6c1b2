package io.flaredb.raft.transport;

import com.google.protobuf.Message;
import io.flaredb.proto.raft.FrameType;
import io.flaredb.proto.raft.RaftGrpc;
import io.flaredb.rpc.HostAndPort;
import io.flaredb.shaded.jraft.error.RemotingException;
import io.flaredb.shaded.jraft.rpc.InvokeCallback;
import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.ClientInterceptor;
import io.grpc.ClientInterceptors;
import io.grpc.ConnectivityState;
import io.grpc.ForwardingClientCall.SimpleForwardingClientCall;
import io.grpc.ForwardingClientCallListener.SimpleForwardingClientCallListener;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;

/** The connection to one store: a stream for entries, another for signs of life. Thread-safe. */
final class StoreConnection {
    /** gRPC waits ever longer before it connects again, up to two minutes: far too long for us. */
    private static final long SHORTEST_RECONNECT_NANOS = TimeUnit.MILLISECONDS.toNanos(250);

    /** So long a link is kept though it be broken: the next may be no better. */
    private static final long LEAST_AGE_NANOS = TimeUnit.SECONDS.toNanos(1);

    private final HostAndPort address;
    private final ManagedChannel channel;
    private final RaftGrpc.RaftStub stub;
    private final RaftMessageStream entries;
    private final RaftMessageStream signsOfLife;
    private final long madeNanos = System.nanoTime();
    private final AtomicLong lastReconnectNanos = new AtomicLong(System.nanoTime());
    private volatile boolean broken;

    StoreConnection(long storeId, HostAndPort address, ManagedChannel channel, Executor callbacks) {
        this.address = address;
        this.channel = channel;
        this.stub = RaftGrpc.newStub(ClientInterceptors.intercept(channel, new Noting()));
        String name = "store " + Long.toUnsignedString(storeId) + " at " + address;
        this.entries = new RaftMessageStream(name, stub::replicate, callbacks);
        this.signsOfLife = new RaftMessageStream(name, stub::heartbeat, callbacks);
    }

    /** Whether it leads there, and may be used. */
    boolean isTo(HostAndPort there) {
        return address.equals(there)
                && !(broken && System.nanoTime() - madeNanos > LEAST_AGE_NANOS);
    }

    RaftGrpc.RaftStub stub() {
        reconnectSoon();
        return stub;
    }

    /** See {@link RaftMessageStream#call}. */
    void call(FrameType type, Message request, InvokeCallback callback, long timeoutMillis)
            throws RemotingException {
        reconnectSoon();
        (FrameTypes.isUrgent(request) ? signsOfLife : entries)
                .call(type, request, callback, timeoutMillis);
    }

    void sweep(long nowNanos) {
        entries.sweep(nowNanos);
        signsOfLife.sweep(nowNanos);
    }

    /** Another one takes its place; copies of regions that are under way go on. */
    void retire() {
        entries.close();
        signsOfLife.close();
        channel.shutdown();
    }

    void close() {
        retire();
        channel.shutdownNow();
    }

    /** To be called once it is closed; returns when that is done, or the time is over. */
    void awaitEnd(long nanos) throws InterruptedException {
        channel.awaitTermination(nanos, TimeUnit.NANOSECONDS);
    }

    private void reconnectSoon() {
        if (channel.getState(false) == ConnectivityState.TRANSIENT_FAILURE) {
            long last = lastReconnectNanos.get();
            long now = System.nanoTime();
            if (now - last >= SHORTEST_RECONNECT_NANOS
                    && lastReconnectNanos.compareAndSet(last, now)) {
                channel.resetConnectBackoff();
            }
        }
    }

    /**
     * Notes whether the channel may have ended for good: gRPC gives one up whose own work fails,
     * say for want of a thread, and from then on ends each call at once (grpc/grpc-java issue
     * 6421).
     */
    private final class Noting implements ClientInterceptor {
        @Override
        public <Q, A> ClientCall<Q, A> interceptCall(
                MethodDescriptor<Q, A> method, CallOptions options, Channel next) {
            return new SimpleForwardingClientCall<>(next.newCall(method, options)) {
                @Override
                public void start(Listener<A> answers, Metadata headers) {
                    super.start(noting(answers), headers);
                }
            };
        }

        private <A> ClientCall.Listener<A> noting(ClientCall.Listener<A> answers) {
            return new SimpleForwardingClientCallListener<>(answers) {
                private boolean greeted;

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
            };
        }
    }
}
