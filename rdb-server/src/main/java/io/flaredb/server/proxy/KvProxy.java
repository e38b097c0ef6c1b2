package io.flaredb.server.proxy;

import com.google.common.cache.CacheBuilder;
import com.google.common.cache.CacheLoader;
import com.google.common.cache.LoadingCache;
import com.google.protobuf.Message;
import io.flaredb.bytes.internal.HeapBudget;
import io.flaredb.client.AccessDeniedException;
import io.flaredb.client.CorruptionException;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.internal.concurrent.Futures;
import io.flaredb.client.internal.concurrent.Timer;
import io.flaredb.client.internal.remote.RemoteBackend;
import io.flaredb.client.internal.retry.Deadline;
import io.flaredb.client.internal.session.SessionExpiredException;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.client.internal.transport.ClientIdentity;
import io.flaredb.client.metrics.ClientMetrics;
import io.flaredb.net.HostAndPort;
import io.flaredb.proto.kv.CompareAndSwapResponse;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RequestId;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.server.admission.RequestMemoryBudget;
import io.flaredb.server.admission.TieredMemoryBudget;
import io.flaredb.server.request.RequestContext;
import io.flaredb.server.request.RequestFailure;
import io.flaredb.server.request.RequestFailure.Code;
import io.flaredb.server.request.RequestForwarder;
import io.flaredb.server.request.Responder;
import io.flaredb.server.watch.WatchHandler;
import io.flaredb.server.watch.WatchLimits;
import io.grpc.ChannelCredentials;
import io.grpc.Context;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * Forwards key-value requests to the regions that contain their keys, and reports failures as
 * statuses that say whether a write had an effect.
 *
 * <p>A forwarded request always names its region, so its receiver never forwards it again.
 * Thread-safe.
 */
public final class KvProxy implements RequestForwarder, AutoCloseable {
    /** The timeout of a request without a deadline. It is the Java client's default. */
    private static final Duration DEFAULT_TIMEOUT = Duration.ofSeconds(5);

    private static final Duration MAX_TIMEOUT = Duration.ofMinutes(1);

    /** The most time that is reserved for delivering a failure before the caller's deadline. */
    private static final Duration MAX_RESPONSE_TIME = Duration.ofMillis(250);

    private static final int RESPONSE_TIME_DIVISOR = 10;

    private static final int MAX_WRITERS = 1_024;
    private static final Duration STOP_GRACE = Duration.ofSeconds(2);
    private static final long POLL_INTERVAL_NANOS = TimeUnit.MILLISECONDS.toNanos(1);
    private static final String SHUTTING_DOWN = "the store is shutting down; use another node";

    private final Timer timer = new Timer("proxy-timer");
    private final RemoteBackend cluster;

    /**
     * Assigns request IDs, by caller name. With shared sessions, one user could make the proxy
     * replace the sessions of the others.
     */
    private final LoadingCache<String, KvSender> writers;

    private final TieredMemoryBudget budget;
    private final int maxResponseBytes;
    private volatile @Nullable WatchProxy watches;
    private volatile long clusterId;
    private volatile boolean closed;

    /**
     * Creates the proxy. It opens connections on first use.
     *
     * @param endpoints the addresses of the placement driver
     * @param maxResponseBytes the size at which a scan or batch get ends its page
     */
    public KvProxy(
            List<HostAndPort> endpoints, ChannelCredentials credentials, int maxResponseBytes) {
        this(endpoints, credentials, maxResponseBytes, HeapBudget.FORWARDED_REQUESTS.bytes());
    }

    /** Creates a proxy with a custom memory budget. Visible for tests. */
    KvProxy(
            List<HostAndPort> endpoints,
            ChannelCredentials credentials,
            int maxResponseBytes,
            long maxInFlightBytes) {
        this.cluster =
                new RemoteBackend(
                        endpoints.stream()
                                .map(HostAndPort::toString)
                                .collect(Collectors.joining(",")),
                        /* endpointsOnly= */ false,
                        new ClientIdentity(credentials, null),
                        ClientMetrics.NONE,
                        timer);
        this.writers =
                CacheBuilder.newBuilder()
                        .maximumSize(MAX_WRITERS)
                        .build(CacheLoader.from(cluster::kvWithOwnSessions));
        this.budget = new TieredMemoryBudget(maxInFlightBytes);
        this.maxResponseBytes = maxResponseBytes;
    }

    /** Restricts the proxy to the store's cluster. Call it before the first request. */
    public void bindTo(long clusterId) {
        cluster.bindTo(clusterId);
        this.clusterId = clusterId;
    }

    /** Returns a sender for the reads that the store makes itself, as a node. */
    public KvSender reader() {
        return cluster.coordinationKv();
    }

    /**
     * Creates the proxy for watches, which shares the routes and connections of this proxy and is
     * closed with it. Call it once, after {@link #bindTo}.
     */
    public WatchProxy newWatchProxy(WatchLimits limits, WatchHandler handler) {
        WatchProxy created =
                new WatchProxy(
                        cluster,
                        timer,
                        limits,
                        handler,
                        error -> classify(KvMethod.CAS_SCAN, error));
        watches = created;
        return created;
    }

    @Override
    public <Q, R> void forward(
            KvMethod<Q, R> method, Q request, RequestContext context, Responder<R> responder) {
        long expectedCluster = method.context(request).getClusterId();
        if (expectedCluster != 0 && expectedCluster != clusterId) {
            responder.fail(
                    noEffect(
                            Code.FAILED_PRECONDITION,
                            "cluster_id is %s, but the store belongs to cluster %s"
                                    .formatted(
                                            Long.toUnsignedString(expectedCluster),
                                            Long.toUnsignedString(clusterId)),
                            null));
            return;
        }
        int sizeBytes = ((Message) request).getSerializedSize();
        RequestMemoryBudget reserved =
                budget.tryReserve(sizeBytes, method == KvMethod.LEASE_KEEP_ALIVE);
        if (reserved == null) {
            responder.fail(
                    closed
                            ? noEffect(Code.UNAVAILABLE, SHUTTING_DOWN, null)
                            : noEffect(
                                    Code.RESOURCE_EXHAUSTED,
                                    "the store is forwarding too many requests; retry later",
                                    null));
            return;
        }
        Deadline deadline =
                Deadline.after(timeoutFor(context.remainingTime()), context::isCancelled);
        PageAllowance page = new PageAllowance(budget.shared(), deadline, maxResponseBytes);
        Futures.started(() -> start(method, request, context.caller(), deadline, page))
                .whenComplete((response, error) -> {
                    page.release();
                    reserved.release(sizeBytes);
                    if (error == null) {
                        respond(method, response, context, responder);
                    } else {
                        responder.fail(classify(method, Futures.unwrap(error)));
                    }
                });
    }

    /**
     * Ends before the caller's deadline, because DEADLINE_EXCEEDED would not say whether a write
     * had an effect.
     */
    static Duration timeoutFor(@Nullable Duration remaining) {
        if (remaining == null) {
            return DEFAULT_TIMEOUT;
        }
        long nanos = Math.max(0, remaining.toNanos());
        long responseNanos = Math.min(nanos / RESPONSE_TIME_DIVISOR, MAX_RESPONSE_TIME.toNanos());
        return Duration.ofNanos(Math.min(nanos - responseNanos, MAX_TIMEOUT.toNanos()));
    }

    private <Q, R> CompletableFuture<R> start(
            KvMethod<Q, R> method,
            Q request,
            CallerIdentity caller,
            Deadline deadline,
            PageAllowance page) {
        // Requests share route lookups and streams, which must not end with this caller's call.
        Context callerContext = Context.ROOT.attach();
        try {
            KvSender sender = senderFor(method, request, caller);
            if (caller.kind() == CallerIdentity.Kind.USER) {
                sender = new OnBehalfOfSender(caller, sender);
            }
            return new ForwardedRequest(sender, deadline, page).start(method, request);
        } finally {
            Context.ROOT.detach(callerContext);
        }
    }

    private <Q> KvSender senderFor(KvMethod<Q, ?> method, Q request, CallerIdentity caller) {
        return switch (method.kind()) {
            case READ ->
                    method.context(request).getStaleRead() ? cluster.kv().stale() : cluster.kv();
            case WRITE -> {
                RequestId id = RequestFields.requestId(request);
                yield id.equals(RequestId.getDefaultInstance())
                        ? writers.getUnchecked(caller.name())
                        : cluster.kv(id);
            }
            case REPEATABLE -> cluster.coordinationKv();
            case RESOLVE -> cluster.kv();
        };
    }

    /** Applies the rules of a local request if callers are not reading their responses. */
    @SuppressWarnings("unchecked") // the copy has the type of the response
    private static <R> void respond(
            KvMethod<?, R> method, R response, RequestContext context, Responder<R> responder) {
        if (context.hasCapacityFor(response)) {
            responder.respond(response);
        } else if (method.kind() == KvMethod.Kind.READ) {
            responder.fail(
                    noEffect(
                            Code.RESOURCE_EXHAUSTED,
                            "the store has too many unsent responses; retry later",
                            null));
        } else if (response instanceof CompareAndSwapResponse swap
                && swap.getConflict().hasCurrentValue()) {
            var conflict = swap.getConflict().toBuilder().clearCurrentValue().setValueOmitted(true);
            responder.respond((R) swap.toBuilder().setConflict(conflict).build());
        } else {
            responder.respond(response);
        }
    }

    private RequestFailure classify(KvMethod<?, ?> method, Throwable error) {
        return switch (error) {
            case InvalidRequestException e ->
                    new RequestFailure(Code.INVALID_ARGUMENT, e.getMessage(), e);
            // The handshake failed between two nodes, so the caller's credentials are not the
            // cause.
            case AccessDeniedException e
                    when e.reason() == AccessDeniedException.Reason.TLS_HANDSHAKE ->
                    noEffect(Code.UNAVAILABLE, e.getMessage(), e);
            case AccessDeniedException e ->
                    new RequestFailure(Code.PERMISSION_DENIED, e.getMessage(), e);
            case RequestRejectedException e ->
                    noEffect(Code.FAILED_PRECONDITION, e.getMessage(), e);
            // An attempt may have fenced the write.
            case UnavailableException e when method.kind() == KvMethod.Kind.RESOLVE ->
                    outcomeUnknown(e);
            // An attempt may have had an effect, but a retry is safe.
            case UnavailableException e when method.kind() == KvMethod.Kind.REPEATABLE ->
                    new RequestFailure(
                            Code.UNAVAILABLE, closed ? SHUTTING_DOWN : e.getMessage(), e);
            case UnavailableException e ->
                    noEffect(Code.UNAVAILABLE, closed ? SHUTTING_DOWN : e.getMessage(), e);
            case SessionExpiredException e ->
                    new RequestFailure(
                            Code.ABORTED,
                            "this request had no effect, but earlier requests with its ID may have: %s; start a new session with a session_start_ms of at least %s"
                                    .formatted(
                                            e.getMessage(),
                                            Long.toUnsignedString(e.minSessionStartMs())),
                            e);
            case OutcomeUnknownException e -> outcomeUnknown(e);
            case CorruptionException e -> new RequestFailure(Code.DATA_LOSS, e.getMessage(), e);
            default -> RequestFailure.of(error);
        };
    }

    private RequestFailure outcomeUnknown(FlareDbException cause) {
        return new RequestFailure(
                Code.UNKNOWN,
                "the outcome is unknown: " + (closed ? SHUTTING_DOWN : cause.getMessage()),
                cause);
    }

    private static RequestFailure noEffect(Code code, String reason, @Nullable Throwable cause) {
        return new RequestFailure(code, "the request had no effect: " + reason, cause);
    }

    /**
     * Rejects new requests, waits up to 2 s for those in flight, and fails the rest. Idempotent.
     */
    @Override
    public void close() {
        closed = true;
        budget.close();
        WatchProxy watchProxy = watches;
        if (watchProxy != null) {
            watchProxy.close();
        }
        Deadline grace = Deadline.after(STOP_GRACE);
        while (!budget.isEmpty() && !grace.isExpired()) {
            LockSupport.parkNanos(POLL_INTERVAL_NANOS);
        }
        cluster.close();
        timer.close();
    }
}
