package io.flaredb.client.internal.remote;

import com.google.protobuf.MessageLite;
import io.flaredb.client.AccessDeniedException;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.internal.retry.AttemptTimeouts;
import io.flaredb.client.internal.retry.RetryLoop;
import io.flaredb.client.internal.retry.RetryableException;
import io.flaredb.client.internal.routing.RegionLocator;
import io.flaredb.client.internal.routing.Route;
import io.flaredb.client.internal.routing.StoreHealth;
import io.flaredb.client.internal.session.SessionExpiredException;
import io.flaredb.client.internal.spi.RegionRef;
import io.flaredb.client.internal.spi.StoreNotWritableException;
import io.flaredb.client.internal.transport.CallFailedException;
import io.flaredb.client.internal.transport.ChannelPool;
import io.flaredb.client.internal.transport.ErrorClassifier;
import io.flaredb.client.internal.transport.LivenessProbe;
import io.flaredb.client.internal.transport.UnaryCall;
import io.flaredb.client.snapshot.SnapshotLostException;
import io.flaredb.net.flow.CongestionWindow;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.net.flow.Timer;
import io.flaredb.proto.kv.CasGetRequest;
import io.flaredb.proto.kv.CommitRequest;
import io.flaredb.proto.kv.CompareAndSwapRequest;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.LeaseKeepAliveRequest;
import io.flaredb.proto.kv.RegionError;
import io.flaredb.proto.kv.SnapshotNotFound;
import io.flaredb.proto.kv.TxnPrepareRequest;
import io.flaredb.proto.meta.Region;
import io.flaredb.runtime.RejectionReason;
import io.grpc.Status;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BiFunction;
import org.jspecify.annotations.Nullable;

/**
 * Sends single attempts to stores, handles region errors, and updates routes and store health.
 * Thread-safe.
 *
 * <p>Reads and writes are hedged. If the {@link LivenessProbe} finds that a store is not merely
 * slow, another attempt starts, and the first response wins. The request ID makes this safe for
 * writes. A membership change or leadership transfer that may have been sent is never hedged and
 * waits until its deadline.
 */
final class StoreRpcClient {
    private final ChannelPool channels;
    private final RegionLocator locator;
    private final StoreHealth health;
    private final Timer timer;
    private final @Nullable BurstLimit burstLimit;

    /**
     * Creates the client.
     *
     * @param burstLimit null if small unary calls never wait
     */
    StoreRpcClient(
            ChannelPool channels,
            RegionLocator locator,
            StoreHealth health,
            Timer timer,
            @Nullable BurstLimit burstLimit) {
        this.channels = channels;
        this.locator = locator;
        this.health = health;
        this.timer = timer;
        this.burstLimit = burstLimit;
    }

    /** Makes the small unary calls pass a limiter, except those of one method. */
    record BurstLimit(CallLimiter limiter, @Nullable KvMethod<?, ?> exempt) {
        boolean appliesTo(StoreMethod<?, ?> method) {
            String name = method.descriptor().getFullMethodName();
            return method.batching() == null
                    && (exempt == null || !name.equals(exempt.descriptor().getFullMethodName()));
        }
    }

    /** The backoff of a request that had too little time left for the current latency. */
    private static final long LATE_BACKOFF_NANOS = TimeUnit.MILLISECONDS.toNanos(100);

    /** A call that takes longer probably waits for a region, and not for the store's CPU. */
    private static final long SLOW_CALL_NANOS = TimeUnit.MILLISECONDS.toNanos(250);

    private static final long CANCELLATION_POLL_NANOS = TimeUnit.MILLISECONDS.toNanos(100);

    /**
     * Makes one attempt. Fails with a {@link RetryableException} if the request may be sent again.
     *
     * @param decoder maps a successful response; applying it here saves a future stage
     */
    <Q, R, T> CompletableFuture<T> attempt(
            Route route,
            StoreMethod<Q, R> method,
            Q request,
            BiFunction<RegionRef, R, T> decoder,
            RetryState state) {
        long remainingNanos = state.deadline().remainingNanos();
        if (remainingNanos <= 0) { // for example, the function of an update used up the time
            throw new RetryableException(
                    "there was no time left to send the request to " + route.store());
        }
        int bytes = ((MessageLite) request).getSerializedSize();
        long inFlightBytes = // large requests share the bandwidth
                bytes < CongestionWindow.LARGE_BYTES
                        ? 0
                        : channels.window(route.address(), bytes).inFlightBytes();
        long attemptTimeoutNanos =
                Math.min(remainingNanos, state.attemptTimeoutNanos(bytes + inFlightBytes));
        state.recordAttemptStart(remainingNanos);
        Attempt<Q, R> attempt =
                new Attempt<>(route, method, request, state, remainingNanos, attemptTimeoutNanos);
        return Futures.started(attempt::start)
                .handle((response, error) ->
                        decoder.apply(
                                route,
                                attempt.onComplete(
                                        response, error == null ? null : Futures.unwrap(error))));
    }

    /** One attempt. It may remain in flight after a hedged attempt has started. */
    private final class Attempt<Q, R> {
        private final Route route;
        private final StoreMethod<Q, R> method;
        private final Q request;
        private final RetryState state;
        private final long remainingNanos;
        private final long attemptTimeoutNanos;
        private final AtomicBoolean finished = new AtomicBoolean(); // completed or superseded

        // Set before the request is sent.
        private boolean canHedge; // whether time remains for another attempt
        private CongestionWindow.@Nullable Permit permit;
        private CallLimiter.@Nullable Ticket ticket;

        /**
         * Creates an attempt.
         *
         * @param remainingNanos the time until the operation's deadline
         * @param attemptTimeoutNanos the time until the next attempt starts; at most {@code
         *     remainingNanos}
         */
        Attempt(
                Route route,
                StoreMethod<Q, R> method,
                Q request,
                RetryState state,
                long remainingNanos,
                long attemptTimeoutNanos) {
            this.route = route;
            this.method = method;
            this.request = request;
            this.state = state;
            this.remainingNanos = remainingNanos;
            this.attemptTimeoutNanos = attemptTimeoutNanos;
        }

        /** Sends the request. The future fails with a {@link CallFailedException}. */
        CompletableFuture<R> start() {
            int bytes = ((MessageLite) request).getSerializedSize(); // cached by protobuf
            if (bytes < CongestionWindow.MIN_REQUEST_BYTES
                    || request instanceof LeaseKeepAliveRequest) {
                return burstLimit == null || !burstLimit.appliesTo(method)
                        ? send(bytes, remainingNanos)
                        : sendLimited(burstLimit.limiter(), bytes);
            }
            long maxWaitNanos =
                    attemptTimeoutNanos / 10 * 9; // the last attempt needs time for its call
            return channels.window(route.address(), bytes)
                    .acquire(bytes, state.deadline(), maxWaitNanos, timer)
                    .thenCompose(granted -> {
                        if (granted == null) {
                            throw notAdmitted(maxWaitNanos);
                        }
                        permit = granted;
                        return Futures.started(() -> send(bytes, state.deadline().remainingNanos()))
                                .whenComplete((response, error) ->
                                        granted.complete(
                                                error == null
                                                        && method.regionError().apply(response)
                                                                == null));
                    });
        }

        private CompletableFuture<R> sendLimited(CallLimiter limiter, int bytes) {
            CallLimiter.Ticket place = limiter.newTicket(route.address(), method.descriptor());
            ticket = place;
            return admit(place, route, state)
                    .thenCompose(_ -> {
                        CompletableFuture<R> call = send(bytes, state.deadline().remainingNanos());
                        timer.poll(call, slowCallNanos(), () -> 0, () -> place.release(false));
                        return call;
                    })
                    .whenComplete((response, error) -> place.release(error == null));
        }

        /**
         * Returns when the call stops counting against the limit, so that calls to an unavailable
         * region cannot starve the others. It grows with the attempt's timeout, because a store
         * whose attempts time out may be overloaded.
         */
        private long slowCallNanos() {
            return Math.max(SLOW_CALL_NANOS, attemptTimeoutNanos / 4);
        }

        /**
         * Returns the failure of an attempt that its window rejected. This does not affect the
         * store's health: the requests in flight detect a stall.
         */
        private RetryableException notAdmitted(long maxWaitNanos) {
            boolean timedOut = remainingNanos - state.deadline().remainingNanos() >= maxWaitNanos;

            return new RetryableException(
                    state.recordFailure(route, "is busy with earlier large requests"),
                    timedOut ? 0 : LATE_BACKOFF_NANOS,
                    null);
        }

        private CompletableFuture<R> send(int bytes, long timeoutNanos) {
            canHedge = attemptTimeoutNanos < timeoutNanos;
            long hedgeNanos = Math.min(attemptTimeoutNanos, timeoutNanos);
            if (bytes >= CongestionWindow.LARGE_BYTES) {
                // A store is silent while it replicates the request, which may take long.
                long expectedNanos = channels.window(route.address(), bytes).transferNanos(bytes);
                return call(Math.max(hedgeNanos, Math.min(expectedNanos, timeoutNanos / 10 * 9)));
            }
            KvMethod.Batching<Q, R> batching = method.batching();
            return batching != null && !hasPriority(request)
                    ? channels.batcher(route.address())
                            .send(
                                    batching,
                                    request,
                                    probedRegion(),
                                    hedgeNanos,
                                    timeoutNanos,
                                    this::startHedgedAttempt)
                    : call(hedgeNanos);
        }

        private CompletableFuture<R> call(long attemptTimeoutNanos) {
            UnaryCall<R> call =
                    UnaryCall.start(
                            channels.channel(route.address()),
                            method.descriptor(),
                            request,
                            canHedge ? state.deadline().remainingNanos() : attemptTimeoutNanos);
            try {
                if (method.effect() != StoreMethod.Effect.CHANGE) {
                    state.whenComplete(() -> cancelSuperseded(call));
                }
                if (canHedge) {
                    channels.liveness(route.address())
                            .monitor(
                                    call.result(),
                                    probedRegion(),
                                    attemptTimeoutNanos,
                                    timer,
                                    () -> onAttemptTimeout(call));
                }
                if (method.effect() == StoreMethod.Effect.NONE
                        && state.deadline().isCancellable()) {
                    pollCancellation(call);
                }
            } catch (Error e) { // for example, out of memory
                state.recordUnresolvedAttempt();
                throw e;
            }
            return call.result();
        }

        /**
         * Cancels the call because another attempt completed first. This does not affect the
         * store's health.
         */
        private void cancelSuperseded(UnaryCall<R> call) {
            if (!call.result().isDone()) {
                finished.set(true);
                call.cancel();
            }
        }

        /** Ends a forwarded read whose caller has gone, so that the store stops executing it. */
        private void pollCancellation(UnaryCall<R> call) {
            Runnable stop =
                    timer.after(
                            CANCELLATION_POLL_NANOS,
                            () -> {
                                if (state.deadline().isCancelled()) {
                                    if (finished.compareAndSet(false, true)) {
                                        state.hedge(
                                                new RetryableException(
                                                        "the caller has cancelled the read"));
                                    }
                                    call.cancel();
                                } else if (!timer.isClosed()) {
                                    pollCancellation(call);
                                }
                            });
            call.result().whenComplete((response, error) -> stop.run());
        }

        private long probedRegion() {
            if (route.isStaleRead()) {
                return LivenessProbe.ANY_REPLICA;
            }
            return route.isGap() ? LivenessProbe.FORWARDED : route.regionId();
        }

        private void onAttemptTimeout(UnaryCall<R> call) {
            boolean stillInFlight =
                    call.cancelUnlessSent(); // an unsent request can go to another store
            if (stillInFlight && method.effect() != StoreMethod.Effect.CHANGE) {
                startHedgedAttempt();
            }
        }

        private void startHedgedAttempt() {
            if (finished.compareAndSet(false, true)) {
                state.hedge(
                        (RetryableException)
                                failure(new CallFailedException(Status.DEADLINE_EXCEEDED, true)));
                if (permit != null) {
                    permit.release();
                }
                if (ticket != null) {
                    ticket.release(false);
                }
            }
        }

        R onComplete(R response, @Nullable Throwable error) {
            RegionError rejection = error == null ? method.regionError().apply(response) : null;
            boolean isCurrent = finished.compareAndSet(false, true);
            if (error == null) {
                health.clear(route.storeId(), route.regionId());
                if (rejection == null) {
                    return response;
                }
            }
            if (!isCurrent) {
                if (rejection != null
                        || (error instanceof CallFailedException failed
                                && ErrorClassifier.isDenial(failed.status()))) {
                    state.recordLateRejection();
                }
                throw RetryLoop.SUPERSEDED;
            }
            if (error instanceof CallFailedException failed) {
                throw failure(failed);
            }
            rethrow(error);
            throw handleRegionError(route, Objects.requireNonNull(rejection), state);
        }

        private RuntimeException failure(CallFailedException failed) {
            return callFailed(
                    route,
                    method,
                    channels.explain(route.address(), failed),
                    canHedge,
                    attemptTimeoutNanos,
                    state);
        }
    }

    /**
     * Waits until an attempt may start. Fails with a {@link RetryableException} if the time has run
     * out, or if earlier attempts have changed the route. The caller must release the ticket.
     */
    CompletableFuture<Void> admit(CallLimiter.Ticket ticket, Route route, RetryState state) {
        CompletableFuture<Boolean> admission = ticket.await(state.deadline());
        boolean waits = !admission.isDone();
        return admission.thenAccept(isAdmitted -> {
            if (!isAdmitted || state.deadline().isExpired()) {
                throw retryable(route, "is busy with earlier requests", false, state);
            }
            if (waits && !route.isStaleRead() && locator.hasMoved(route)) {
                throw retryable(route, "has not served earlier requests", true, state);
            }
        });
    }

    /**
     * Like {@link #attempt}, but addresses one specific replica and draws no conclusions about the
     * leader.
     */
    <Q, R> CompletableFuture<R> sendToReplica(
            Route route, StoreMethod<Q, R> method, Q request, Deadline deadline) {
        long remainingNanos = deadline.remainingNanos();
        return new Attempt<>(
                        route,
                        method,
                        request,
                        new RetryState(deadline),
                        remainingNanos,
                        remainingNanos)
                .start()
                .handle((response, error) -> {
                    if (error != null
                            && Futures.unwrap(error) instanceof CallFailedException failed) {
                        channels.retryConnecting(route.address());
                        locator.refresh(route); // the store's address may have changed
                        throw ErrorClassifier.ofRead(
                                route.store(), channels.explain(route.address(), failed));
                    }
                    rethrow(error);
                    RegionError rejection = method.regionError().apply(response);
                    if (rejection != null) {
                        locator.refresh(route);
                        throw new RetryableException(
                                route.store()
                                        + " returned a region error: "
                                        + rejection.getKindCase());
                    }
                    return response;
                });
    }

    /**
     * Such a request avoids the stream, which the writes that wait for its transaction may have
     * filled.
     */
    private static boolean hasPriority(Object request) {
        return (request instanceof CasGetRequest get && get.getContext().hasPriority())
                || (request instanceof CompareAndSwapRequest swap
                        && swap.getContext().hasPriority())
                || (request instanceof CommitRequest commit && commit.getPriority() != 0)
                || (request instanceof TxnPrepareRequest prepare && prepare.getPriority() != 0);
    }

    /** Propagates a local failure, such as running out of memory. */
    private static void rethrow(@Nullable Throwable error) {
        if (error != null) {
            throw new CompletionException(Futures.unwrap(error));
        }
    }

    /** Updates the routes and the store's health, and returns the attempt's failure. */
    RuntimeException callFailed(
            Route route,
            StoreMethod<?, ?> method,
            CallFailedException failed,
            boolean canHedge,
            long waitedNanos,
            RetryState state) {
        if (failed.status().getCode() == Status.Code.UNIMPLEMENTED) {
            return onRegionMissing(
                    route,
                    "does not serve the key-value API, or is too old for this client",
                    state);
        }
        if (ErrorClassifier.isDenial(failed.status())) { // the store is healthy
            return ErrorClassifier.ofRead(route.store(), failed);
        }
        if (failed.isHandshakeFailure()) {
            return onHandshakeFailure(route, failed, state);
        }
        if (failed.isPushback()) {
            return new RetryableException(
                    state.recordFailure(route, failed.describe()),
                    state.busyBackoffNanos(
                            TimeUnit.MILLISECONDS.toNanos(
                                    RejectionReason.backoffMillisOf(failed.describe()))),
                    failed);
        }
        RuntimeException classified =
                switch (method.effect()) {
                    case NONE -> ErrorClassifier.ofRead(route.store(), failed);
                    case WRITE -> ErrorClassifier.ofWrite(route.store(), failed);
                    case CHANGE -> ErrorClassifier.ofChange(route.store(), failed);
                };
        if (failed.maybeSent() && !ErrorClassifier.hadNoEffect(failed)) {
            state.recordUnresolvedAttempt();
        }
        boolean timedOut = failed.status().getCode() == Status.Code.DEADLINE_EXCEEDED;
        boolean neverConnected =
                failed.status().getCode() == Status.Code.CANCELLED && !failed.maybeSent();
        if (neverConnected
                || (timedOut
                        && canHedge
                        && state.hasTimeLeft()
                        && method.effect() != StoreMethod.Effect.CHANGE)) {
            boolean isResponsive = timedOut && isResponsive(route, waitedNanos);
            state.recordAttemptTimeout();
            if (!isResponsive) {
                onUnresponsive(route, waitedNanos, state.deadline());
            } else if (route.isGap()) {
                locator.switchReplica(route); // the store may be cut off from the leader
            }
        } else if (!timedOut && isTransportFailure(classified)) {
            health.markFailed(route.storeId(), state.deadline().timeoutNanos());
            channels.retryConnecting(route.address());
            locator.switchReplica(route);
        } else if (timedOut
                && state.allowsOnlyOneAttempt()
                && !channels.hasReceivedWithin(route.address(), AttemptTimeouts.MIN_NANOS)) {
            // Otherwise every operation would try the unresponsive store.
            locator.switchReplica(route);
        }
        return classified instanceof RetryableException
                ? new RetryableException(state.recordFailure(route, failed.describe()), 0, failed)
                : classified;
    }

    /** Tries the other replicas first, because only this store may be misconfigured. */
    private RuntimeException onHandshakeFailure(
            Route route, CallFailedException failed, RetryState state) {
        health.markFailed(route.storeId(), state.deadline().timeoutNanos());
        locator.switchReplica(route);
        String message = state.recordFailure(route, failed.describe());
        return state.recordHandshakeFailure(route)
                ? new AccessDeniedException(
                        AccessDeniedException.Reason.TLS_HANDSHAKE, message, failed)
                : new RetryableException(message, 0, failed);
    }

    /**
     * Returns whether the store is responding to other requests, in which case this one is only
     * slow or queued. Only the second half of the wait counts, because the store may have stalled
     * just after the call started.
     */
    private boolean isResponsive(Route route, long waitedNanos) {
        return channels.hasReceivedWithin(route.address(), waitedNanos / 2);
    }

    /**
     * Returns false if the store examined and rejected the request, which shows that it is healthy.
     */
    private static boolean isTransportFailure(RuntimeException classified) {
        return classified instanceof RetryableException
                || classified instanceof OutcomeUnknownException;
    }

    private void onUnresponsive(Route route, long waitedNanos, Deadline deadline) {
        if (channels.reconnectAfterTimeout(route.address(), waitedNanos / 2)) {
            health.markUnresponsive(route.storeId(), deadline.timeoutNanos());
            locator.switchReplica(route);
        }
    }

    /**
     * Updates the routes after a region error and returns the attempt's failure. The request had no
     * effect.
     */
    RuntimeException handleRegionError(Route route, RegionError error, RetryState state) {
        return switch (error.getKindCase()) {
            case NOT_LEADER -> {
                long leader = error.getNotLeader().getLeader().getStoreId();
                channels.verifyRoute(route.address());
                boolean retryImmediately =
                        !route.isStaleRead() && locator.onNotLeader(route, leader);
                String description =
                        leader == 0
                                ? " (leader unknown)"
                                : " (the leader is store " + Long.toUnsignedString(leader) + ")";
                yield retryable(
                        route,
                        "is not the leader of region " + region(route) + description,
                        retryImmediately,
                        state);
            }
            case EPOCH_NOT_MATCH -> {
                boolean retryImmediately =
                        locator.onEpochNotMatch(
                                route, error.getEpochNotMatch().getCurrentRegionsList());
                yield retryable(
                        route,
                        "has a different epoch for region " + region(route),
                        retryImmediately,
                        state);
            }
            case REGION_NOT_FOUND ->
                    onRegionNotFound(
                            route, error.getRegionNotFound().getCurrentRegionsList(), state);
            case KEY_NOT_IN_REGION -> {
                locator.invalidate(route);
                yield retryable(
                        route,
                        "reports that the key is not in region " + region(route),
                        false,
                        state);
            }
            case SERVER_IS_BUSY ->
                    new RetryableException(
                            state.recordFailure(
                                    route, "is busy: " + error.getServerIsBusy().getMessage()),
                            state.busyBackoffNanos(
                                    TimeUnit.MILLISECONDS.toNanos(
                                            error.getServerIsBusy().getBackoffMs())),
                            null);
            // Not retried: a full disk is unlikely to recover within the timeout, and the caller
            // can react.
            case SNAPSHOT_NOT_FOUND ->
                    state.recordMissingSnapshot(route, error.getSnapshotNotFound())
                            ? new SnapshotLostException(error.getSnapshotNotFound().getTimestamp())
                            : retryable(
                                    route,
                                    "does not have the snapshot",
                                    error.getSnapshotNotFound().getReason()
                                            != SnapshotNotFound.Reason.REASON_BEHIND,
                                    state);
            case STORE_NOT_WRITABLE ->
                    new RequestRejectedException(
                            route.store()
                                    + " rejects writes: "
                                    + error.getStoreNotWritable().getReason(),
                            new StoreNotWritableException(error.getStoreNotWritable().getReason()));
            case CLUSTER_MISMATCH ->
                    onRegionMissing(
                            route,
                            "belongs to cluster "
                                    + Long.toUnsignedString(
                                            error.getClusterMismatch().getClusterId())
                                    + ", but this client is bound to cluster "
                                    + Long.toUnsignedString(route.context().getClusterId()),
                            state);
            case SESSION_EXPIRED ->
                    state.onSessionExpired(
                            new SessionExpiredException(
                                    state.recordFailure(
                                            route,
                                            "reports that the session of the write has expired in region "
                                                    + region(route)
                                                    + ", or that another write has its request ID"),
                                    error.getSessionExpired().getMinSessionStartMs()));
            case KIND_NOT_SET -> { // an error type from a newer server
                locator.invalidate(route);
                yield retryable(
                        route,
                        "returned a region error that this client does not recognize",
                        false,
                        state);
            }
        };
    }

    private RetryableException onRegionNotFound(
            Route route, List<Region> current, RetryState state) {
        String description = "is not running a replica of region " + region(route);
        if (current.isEmpty()) {
            return onRegionMissing(route, description, state);
        }
        boolean merged = locator.cacheSuccessors(route, current);
        if (!merged) {
            // The store is about to apply a split and may then lead the region, so it is not
            // suspect.
            locator.switchReplica(route);
        }
        return retryable(route, description, merged, state);
    }

    /** Avoids the store for this region, even if other servers still report it as the leader. */
    private RetryableException onRegionMissing(Route route, String description, RetryState state) {
        channels.verifyRoute(route.address());
        health.markRegionMissing(
                route.storeId(), route.regionId(), state.deadline().timeoutNanos());
        locator.switchReplica(route);
        return retryable(route, description, false, state);
    }

    private static RetryableException retryable(
            Route route, String description, boolean immediately, RetryState state) {
        String message = state.recordFailure(route, description);
        return immediately
                ? RetryableException.withoutBackoff(message)
                : new RetryableException(message);
    }

    private static String region(Route route) {
        return Long.toUnsignedString(route.regionId());
    }
}
