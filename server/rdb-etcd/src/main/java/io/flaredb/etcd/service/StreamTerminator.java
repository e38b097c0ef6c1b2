package io.flaredb.etcd.service;

import io.flaredb.etcd.mvcc.EtcdError;
import io.flaredb.etcd.mvcc.MvccReader;
import io.flaredb.net.flow.Futures;
import io.flaredb.rpc.StreamRegistry;
import io.flaredb.server.request.RequestContext;
import io.grpc.BindableService;
import io.grpc.ForwardingServerCall.SimpleForwardingServerCall;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.ServerCall;
import io.grpc.ServerCallHandler;
import io.grpc.ServerInterceptor;
import io.grpc.ServerInterceptors;
import io.grpc.Status;
import java.time.Duration;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicInteger;
import org.jspecify.annotations.Nullable;

/**
 * Probes for a leader of the key space, and rejects or ends the calls with the metadata {@code
 * hasleader=true} without one. It also ends streaming calls when the server stops. Either way, the
 * client moves to another node. Thread-safe.
 */
public final class StreamTerminator implements ServerInterceptor, AutoCloseable {
    /** The status of the calls that a stopping server ends. */
    public static final Status STOPPED =
            Status.UNAVAILABLE.withDescription("etcdserver: server stopped");

    private static final Metadata.Key<String> HAS_LEADER =
            Metadata.Key.of("hasleader", Metadata.ASCII_STRING_MARSHALLER);

    /** Counting probes instead of time keeps a pause of this process from ending streams. */
    private static final int MAX_PROBES_SINCE_SUCCESS = 6;

    /** Unlike in etcd, a healthy cluster moves its leaders. A transfer ends between two probes. */
    private static final int MAX_PROBES_OF_TRANSFER = 1;

    /** etcd ends streams after 2 to 3 s. A later end could cost an isolated client its leases. */
    private static final int MAX_PROBES_OF_ELECTION = 4;

    private static final Duration PROBE_INTERVAL = Duration.ofMillis(500);
    private static final RequestContext PROBE = KeySpaceClient.asNode(Duration.ofSeconds(3));

    private final KeySpaceClient keySpace;
    private final int maxStreams;
    private final StreamRegistry all = new StreamRegistry(STOPPED);
    private final StreamRegistry needingLeader = new StreamRegistry(EtcdError.NO_LEADER.status());
    private final AtomicInteger probesSinceSuccess = new AtomicInteger();
    private volatile boolean closed;

    public StreamTerminator(KeySpaceClient keySpace, int maxStreams) {
        this.maxStreams = maxStreams;
        this.keySpace = keySpace;
    }

    /** Starts to probe. Call it once. */
    public void start() {
        probe();
    }

    /** Returns a service whose calls this object rejects and ends. */
    public BindableService guard(BindableService service) {
        return () -> ServerInterceptors.intercept(service, this);
    }

    @Override
    public <Q, R> ServerCall.Listener<Q> interceptCall(
            ServerCall<Q, R> call, Metadata headers, ServerCallHandler<Q, R> next) {
        boolean isUnary = call.getMethodDescriptor().getType() == MethodDescriptor.MethodType.UNARY;
        if (!isUnary && all.size() >= maxStreams) {
            call.close(EtcdError.TOO_MANY_REQUESTS.status(), new Metadata());
            return new ServerCall.Listener<>() {};
        }
        if (!"true".equals(headers.get(HAS_LEADER))) {
            return all.interceptCall(isUnary ? timingOut(call) : call, headers, next);
        }
        if (isLeaderless(MAX_PROBES_OF_TRANSFER)) {
            call.close(EtcdError.NO_LEADER.status(), new Metadata());
            return new ServerCall.Listener<>() {};
        }
        return all.interceptCall(
                call, headers, (inner, same) -> needingLeader.interceptCall(inner, same, next));
    }

    /** Without {@code hasleader}, etcd's calls time out in an outage, and clients test for that. */
    private static <Q, R> ServerCall<Q, R> timingOut(ServerCall<Q, R> call) {
        return new SimpleForwardingServerCall<>(call) {
            @Override
            public void close(Status status, Metadata trailers) {
                boolean hasNoLeader =
                        Objects.equals(
                                status.getDescription(),
                                EtcdError.NO_LEADER.status().getDescription());
                super.close(hasNoLeader ? EtcdError.TIMED_OUT.status() : status, trailers);
            }
        };
    }

    /** Returns whether this node has reached no leader for three seconds. */
    public boolean hasLostQuorum() {
        return lacksLeaderAfter(MAX_PROBES_SINCE_SUCCESS);
    }

    /** Without a replica, a slow leader looks like none, so the node needs all probes. */
    private boolean isLeaderless(int probesWithReplica) {
        return hasLostQuorum() || (lacksLeaderAfter(probesWithReplica) && keySpace.hasReplica());
    }

    private boolean lacksLeaderAfter(int probes) {
        return probesSinceSuccess.get() > probes && !keySpace.knowsLeader();
    }

    private void probe() {
        if (closed) {
            return;
        }
        keySpace.scheduler().delayedExecutor(PROBE_INTERVAL).execute(this::probe);
        // A leader that applies a large write serves no reads meanwhile.
        if (keySpace.knowsLeader()) {
            probesSinceSuccess.set(0);
            return;
        }
        probesSinceSuccess.incrementAndGet();
        if (isLeaderless(MAX_PROBES_OF_ELECTION)) {
            needingLeader.closeOpen();
        }
        Futures.whenEnded(keySpace.state(PROBE), this::onProbed);
    }

    private void onProbed(@Nullable Throwable error) {
        Status status = error == null ? Status.OK : Status.fromThrowable(error);
        if (status.isOk() || MvccReader.IMPORTING.equals(status.getDescription())) {
            probesSinceSuccess.set(0);
        } else if (status.getCode() == Status.Code.RESOURCE_EXHAUSTED && !keySpace.hasReplica()) {
            // Overload is no outage, but it may be this node's own, so it proves no leader either.
            probesSinceSuccess.updateAndGet(probes -> Math.max(0, probes - 1));
        }
    }

    @Override
    public void close() {
        closed = true;
        all.closeAll();
    }
}
