package io.flaredb.server.proxy;

import static io.flaredb.server.request.RequestFailure.noEffect;

import com.google.protobuf.Message;
import io.flaredb.client.AccessDeniedException;
import io.flaredb.client.CorruptionException;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.internal.session.SessionExpiredException;
import io.flaredb.client.snapshot.SnapshotLostException;
import io.flaredb.kv.transaction.BlockedException;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.CompareAndSwapResponse;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.rpc.memory.MemoryBudget;
import io.flaredb.runtime.HeapBudget;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.server.cluster.ClusterClient;
import io.flaredb.server.request.RequestContext;
import io.flaredb.server.request.RequestFailure;
import io.flaredb.server.request.RequestFailure.Code;
import io.flaredb.server.request.RequestForwarder;
import io.flaredb.server.request.Responder;
import io.flaredb.server.watch.WatchHandler;
import io.flaredb.server.watch.WatchLimits;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.LongSupplier;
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

    /** The longest time for which a request is retried. */
    public static final Duration MAX_TIMEOUT = Duration.ofMinutes(1);

    /** The most time that is reserved for delivering a failure before the caller's deadline. */
    private static final Duration MAX_RESPONSE_TIME = Duration.ofMillis(250);

    private static final int RESPONSE_TIME_DIVISOR = 10;

    private static final Duration STOP_GRACE = Duration.ofSeconds(2);
    private static final long POLL_INTERVAL_NANOS = TimeUnit.MILLISECONDS.toNanos(1);
    static final String SHUTTING_DOWN =
            RejectionReason.SHUTTING_DOWN.message("the store is shutting down; use another node");

    private final ClusterClient cluster;
    private final LongSupplier ownClusterId;
    private final MemoryBudget budget;

    private final int maxResponseBytes;
    private volatile @Nullable WatchProxy watches;
    private volatile boolean closed;

    /**
     * Creates the proxy.
     *
     * @param maxResponseBytes the size at which a scan or batch get ends its page
     */
    public KvProxy(ClusterClient cluster, LongSupplier clusterId, int maxResponseBytes) {
        this(cluster, clusterId, maxResponseBytes, HeapBudget.FORWARDED_REQUESTS.bytes());
    }

    /** Creates a proxy with a custom memory budget. Visible for tests. */
    KvProxy(
            ClusterClient cluster,
            LongSupplier clusterId,
            int maxResponseBytes,
            long maxInFlightBytes) {
        this.cluster = cluster;
        this.ownClusterId = clusterId;

        this.budget = new MemoryBudget(HeapBudget.FORWARDED_REQUESTS, maxInFlightBytes);
        this.maxResponseBytes = maxResponseBytes;
    }

    /**
     * Creates the proxy for watches, which shares the routes and connections of this proxy and is
     * closed with it. Call it once.
     */
    public WatchProxy newWatchProxy(WatchLimits limits, WatchHandler handler) {
        WatchProxy created =
                new WatchProxy(
                        cluster, limits, handler, error -> classify(KvMethod.CAS_SCAN, error));
        watches = created;
        return created;
    }

    @Override
    public <Q, R> void forward(
            KvMethod<Q, R> method,
            Q request,
            RequestContext context,
            ClusterClient.@Nullable LocalAttempt<R> local,
            Responder<R> responder) {
        start(
                method,
                request,
                context,
                responder,
                (user, page, deadline) ->
                        local == null || deadline.isExpired()
                                ? cluster.send(method, request, user, page, deadline)
                                : cluster.sendLocalFirst(
                                        local, method, request, user, page, deadline));
    }

    @Override
    public <Q, R> void forwardScreened(
            KvMethod<Q, R> method, Q request, RequestContext context, Responder<R> responder) {
        start(
                method,
                request,
                context,
                responder,
                (user, page, deadline) ->
                        cluster.sendScreened(method, request, user, page, deadline));
    }

    private interface Sending<R> {
        CompletableFuture<R> start(RegionContext user, PageAllowance page, Deadline deadline);
    }

    private <Q, R> void start(
            KvMethod<Q, R> method,
            Q request,
            RequestContext context,
            Responder<R> responder,
            Sending<R> sending) {
        long clusterId = ownClusterId.getAsLong();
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
        var reserved =
                tryReserve(
                        context.caller().userName(),
                        MemoryBudget.sizeOf((Message) request),
                        method.isRenewal());
        if (reserved == null) {
            responder.fail(rejection());
            return;
        }
        Deadline deadline =
                Deadline.after(timeoutFor(context.remainingTime()), context::isCancelled);
        PageAllowance page =
                new PageAllowance(budget, context.caller().userName(), deadline, maxResponseBytes);
        sending.start(userOf(context.caller()), page, deadline)
                .whenComplete((response, error) -> {
                    page.release();
                    reserved.close();
                    if (error == null) {
                        respond(method, response, context, responder);
                    } else {
                        responder.fail(classify(method, Futures.unwrap(error)));
                    }
                });
    }

    /** Returns null if the store or the user has no memory for a request. */
    MemoryBudget.@Nullable Reservation tryReserve(String user, int sizeBytes, boolean isRenewal) {
        return budget.tryReserveRequest(user, sizeBytes, isRenewal);
    }

    /** Returns the failure of a request for which {@link #tryReserve} has found no memory. */
    RequestFailure rejection() {
        return closed
                ? noEffect(
                        Code.UNAVAILABLE,
                        SHUTTING_DOWN,
                        new BlockedException(RejectionReason.SHUTTING_DOWN))
                : RequestFailure.rejected(RejectionReason.FORWARDING_MEMORY);
    }

    /**
     * Ends before the caller's deadline, because DEADLINE_EXCEEDED would not say whether a write
     * had an effect.
     */
    public static Duration timeoutFor(@Nullable Duration remaining) {
        if (remaining == null) {
            return DEFAULT_TIMEOUT;
        }
        long nanos = Math.max(0, remaining.toNanos());
        long responseNanos = Math.min(nanos / RESPONSE_TIME_DIVISOR, MAX_RESPONSE_TIME.toNanos());
        return Duration.ofNanos(Math.min(nanos - responseNanos, MAX_TIMEOUT.toNanos()));
    }

    /** Returns the context that makes a region check the caller's permissions, not this store's. */
    public static RegionContext userOf(CallerIdentity caller) {
        return caller.kind() == CallerIdentity.Kind.USER
                ? RegionContext.newBuilder()
                        .setOnBehalfOf(caller.name())
                        .setOnBehalfOfTokenId(caller.tokenId())
                        .build()
                : RegionContext.getDefaultInstance();
    }

    /** Applies the rules of a local request if callers are not reading their responses. */
    @SuppressWarnings("unchecked") // the copy has the type of the response
    private static <R> void respond(
            KvMethod<?, R> method, R response, RequestContext context, Responder<R> responder) {
        if (context.hasCapacityFor(response)) {
            responder.respond(response);
        } else if (method.kind() == KvMethod.Kind.READ) {
            responder.fail(RequestFailure.rejected(RejectionReason.RESPONSE_MEMORY));
        } else if (response instanceof CompareAndSwapResponse swap
                && swap.getConflict().hasCurrentValue()) {
            var conflict = swap.getConflict().toBuilder().clearCurrentValue().setValueOmitted(true);
            responder.respond((R) swap.toBuilder().setConflict(conflict).build());
        } else {
            responder.respond(response);
        }
    }

    RequestFailure classify(KvMethod<?, ?> method, Throwable error) {
        return switch (error) {
            case SnapshotLostException e -> noEffect(Code.FAILED_PRECONDITION, e.getMessage(), e);
            case InvalidRequestException e ->
                    new RequestFailure(Code.INVALID_ARGUMENT, e.getMessage(), e);
            // The handshake failed between two nodes, so the caller's credentials are not the
            // cause.
            case AccessDeniedException e
                    when e.reason() == AccessDeniedException.Reason.TLS_HANDSHAKE ->
                    noEffect(Code.UNAVAILABLE, e.getMessage(), e);
            case AccessDeniedException e ->
                    new RequestFailure(Code.PERMISSION_DENIED, ClusterClient.reasonOf(e), e);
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

    /**
     * Rejects new requests, and waits up to 2 s for those in flight. Closing the cluster client
     * then fails the rest. Idempotent.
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
        while (budget.usedBytes() > 0 && !grace.isExpired()) {
            LockSupport.parkNanos(POLL_INTERVAL_NANOS);
        }
    }
}
