package io.flaredb.client.remote;

import com.google.protobuf.MessageLite;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.concurrent.Futures;
import io.flaredb.client.concurrent.Timer;
import io.flaredb.client.retry.Deadline;
import io.flaredb.client.retry.RetryLoop;
import io.flaredb.client.retry.RetryableException;
import io.flaredb.client.routing.RegionLocator;
import io.flaredb.client.routing.Route;
import io.flaredb.client.routing.StoreHealth;
import io.flaredb.client.session.SessionExpiredException;
import io.flaredb.client.spi.RegionRef;
import io.flaredb.client.transport.CallFailedException;
import io.flaredb.client.transport.ChannelPool;
import io.flaredb.client.transport.ErrorClassifier;
import io.flaredb.client.transport.LargeRequestLimiter;
import io.flaredb.client.transport.UnaryCall;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RegionError;
import io.grpc.Status;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BiFunction;
import org.jspecify.annotations.Nullable;

/**
 * Single attempts at single stores: sends requests, heeds region errors, and tells the router what
 * it learnt.
 *
 * <p>A read or write waits for one store for part of its timeout only, then another is asked as
 * well, and the first answer counts: a write's number makes a repeat of it safe. A change of a
 * region that may have been sent waits for its answer as long as it may. Thread-safe.
 */
final class StoreRpcClient {
    /** As stores ask for: a large request is not sent again for nothing all the time. */
    private static final long PUT_BACK_PAUSE_NANOS = TimeUnit.MILLISECONDS.toNanos(20);

    private final ChannelPool channels;
    private final RegionLocator router;
    private final StoreHealth suspects;
    private final Timer timer;

    StoreRpcClient(ChannelPool channels, RegionLocator router, StoreHealth suspects, Timer timer) {
        this.channels = channels;
        this.router = router;
        this.suspects = suspects;
        this.timer = timer;
    }

    /**
     * Makes one attempt. Fails with a {@link RetryableException} if the request may be sent again.
     *
     * @param decoder maps a successful response; applying it here saves a future stage
     */
    <Q, A, T> CompletableFuture<T> attempt(
            Route route,
            StoreMethod<Q, A> method,
            Q request,
            BiFunction<RegionRef, A, T> decoder,
            RetryState attempts) {
        long leftNanos = attempts.deadline().remainingNanos();
        if (leftNanos <= 0) { // a caller's function took it all, say: no answer could come in time
            throw new RetryableException("there was no time left to ask " + route.store());
        }
        int bytes = ((MessageLite) request).getSerializedSize();
        long aheadBytes = // they share the line
                bytes < LargeRequestLimiter.LARGE_BYTES
                        ? 0
                        : channels.largeRequests(route.address()).underWayBytes();
        long patienceNanos = Math.min(leftNanos, attempts.patienceNanos(bytes + aheadBytes));
        Attempt<Q, A> attempt =
                new Attempt<>(route, method, request, attempts, leftNanos, patienceNanos);
        return Futures.started(attempt::start)
                .handle((response, error) -> decoder.apply(route, attempt.ended(response, error)));
    }

    /** One attempt, which may go on while the next one is made. */
    private final class Attempt<Q, A> {
        private final Route route;
        private final StoreMethod<Q, A> method;
        private final Q request;
        private final RetryState attempts;
        private final long leftNanos;
        private final long patienceNanos;
        private final boolean isPart; // of the time that is left: there is some for another
        private final AtomicBoolean over = new AtomicBoolean(); // it has ended, or was overtaken

        /**
         * @param leftNanos how long the operation may take yet
         * @param patienceNanos how long this may take before another attempt is made; at most that
         */
        Attempt(
                Route route,
                StoreMethod<Q, A> method,
                Q request,
                RetryState attempts,
                long leftNanos,
                long patienceNanos) {
            this.route = route;
            this.method = method;
            this.request = request;
            this.attempts = attempts;
            this.leftNanos = leftNanos;
            this.patienceNanos = patienceNanos;
            this.isPart = patienceNanos < leftNanos;
        }

        /** Fails with a {@link CallFailedException}. */
        CompletableFuture<A> start() {
            int bytes = ((MessageLite) request).getSerializedSize(); // known by now
            if (bytes >= LargeRequestLimiter.LARGE_BYTES) {
                return channels.largeRequests(route.address())
                        .send(bytes, patienceNanos, timer, this::call);
            }
            KvMethod.Batching<Q, A> batching = method.batching();
            if (batching != null) {
                return channels.commands(route.address())
                        .send(batching, request, patienceNanos, leftNanos, this::isSlow);
            }
            return call(patienceNanos);
        }

        private CompletableFuture<A> call(long patienceNanos) {
            UnaryCall<A> call =
                    UnaryCall.start(
                            channels.to(route.address()),
                            method.descriptor(),
                            request,
                            isPart ? attempts.deadline().remainingNanos() : patienceNanos);
            try {
                if (method.effect() != StoreMethod.Effect.CHANGE) {
                    attempts.whenOver(() -> cancelOvertaken(call));
                }
                if (isPart) {
                    Runnable forget = timer.after(patienceNanos, () -> patienceIsOver(call));
                    call.result().whenComplete((answer, error) -> forget.run());
                }
            } catch (Error e) { // there is no memory for that, say
                attempts.mayHaveBeenSent();
                throw e;
            }
            return call.result();
        }

        /** For another attempt has been answered first, which says nothing against this store. */
        private void cancelOvertaken(UnaryCall<A> call) {
            if (!call.result().isDone()) {
                over.set(true);
                call.cancel();
            }
        }

        private void patienceIsOver(UnaryCall<A> call) {
            boolean goesOn = call.cancelUnlessSent(); // else it can go elsewhere
            if (goesOn && method.effect() != StoreMethod.Effect.CHANGE) {
                isSlow();
            }
        }

        private void isSlow() {
            if (over.compareAndSet(false, true)) {
                attempts.goOn(
                        (RetryableException)
                                failure(new CallFailedException(Status.DEADLINE_EXCEEDED, true)));
            }
        }

        A ended(A answer, @Nullable Throwable error) {
            RegionError refused = error == null ? method.regionError().apply(answer) : null;
            boolean isLast = over.compareAndSet(false, true);
            if (error == null) {
                suspects.clear(route.storeId(), route.regionId());
                if (refused == null) {
                    return answer;
                }
            }
            if (!isLast) {
                if (refused != null) {
                    attempts.wasRefusedAfterAll();
                }
                throw RetryLoop.OVERTAKEN;
            }
            if (error instanceof CallFailedException failed) {
                throw failure(failed);
            }
            rethrow(error);
            throw heed(route, Objects.requireNonNull(refused), attempts);
        }

        private RuntimeException failure(CallFailedException failed) {
            return callFailed(route, method, failed, isPart, patienceNanos, attempts);
        }
    }

    /** As {@link #attempt}, but what comes of it says nothing of who leads. */
    <Q, A> CompletableFuture<A> askReplica(
            Route route, StoreMethod<Q, A> method, Q request, Deadline deadline) {
        long leftNanos = deadline.remainingNanos();
        return new Attempt<>(route, method, request, new RetryState(deadline), leftNanos, leftNanos)
                .start()
                .handle((answer, error) -> {
                    if (error instanceof CallFailedException failed) {
                        channels.retryConnecting(route.address());
                        router.refresh(route); // the store may have another address by now
                        throw ErrorClassifier.ofRead(route.store(), failed);
                    }
                    rethrow(error);
                    RegionError refused = method.regionError().apply(answer);
                    if (refused != null) {
                        router.refresh(route);
                        throw new RetryableException(
                                route.store() + " does not say: " + refused.getKindCase());
                    }
                    return answer;
                });
    }

    /** What is no answer of any kind: there was no memory for the request, say. */
    private static void rethrow(@Nullable Throwable error) {
        if (error != null) {
            throw new CompletionException(error);
        }
    }

    private RuntimeException callFailed(
            Route route,
            StoreMethod<?, ?> method,
            CallFailedException failed,
            boolean wasPart,
            long waitedNanos,
            RetryState attempts) {
        if (failed.status().getCode() == Status.Code.UNIMPLEMENTED) {
            return notThere(route, "is another kind of server, or an older one", attempts);
        }
        if (failed.status() == UnaryCall.PUT_BACK) { // by a store that is well
            return new RetryableException(
                    attempts.note(route, failed.happened()), PUT_BACK_PAUSE_NANOS, failed);
        }
        RuntimeException meaning =
                switch (method.effect()) {
                    case NONE -> ErrorClassifier.ofRead(route.store(), failed);
                    case WRITE -> ErrorClassifier.ofWrite(route.store(), failed);
                    case CHANGE -> ErrorClassifier.ofChange(route.store(), failed);
                };
        if (failed.maybeSent() && !ErrorClassifier.hadNoEffect(failed)) {
            attempts.mayHaveBeenSent();
        }
        boolean timedOut = failed.status().getCode() == Status.Code.DEADLINE_EXCEEDED;
        boolean neverConnected =
                failed.status().getCode() == Status.Code.CANCELLED && !failed.maybeSent();
        if (failed.status() == LargeRequestLimiter.OTHERS_CAME_FIRST) {
            attempts.wasCut();
            if (!isAtWork(route, waitedNanos)) { // or those before it are long in coming
                router.tryAnother(route);
            }
        } else if (neverConnected
                || (timedOut && wasPart && method.effect() != StoreMethod.Effect.CHANGE)) {
            boolean isAtWork = timedOut && isAtWork(route, waitedNanos);
            attempts.wasCut();
            if (!isAtWork) {
                hangs(route, attempts.deadline());
            }
        } else if (!timedOut && isNoAnswer(meaning)) {
            suspects.addFailing(route.storeId(), attempts.deadline().timeoutNanos());
            channels.retryConnecting(route.address());
            router.tryAnother(route);
        } else if (timedOut && attempts.isOnlyOne()) {
            router.tryAnother(route); // else all operations would ask a store that hangs, once each
        }
        return meaning instanceof RetryableException
                ? new RetryableException(attempts.note(route, failed.happened()), 0, failed)
                : meaning;
    }

    /**
     * What takes long, or comes behind much else, may wait on a store that is well and answers
     * others meanwhile. Of late: just after the call was begun it may have come to a standstill.
     */
    private boolean isAtWork(Route route, long waitedNanos) {
        return channels.hasAnswered(route.address(), waitedNanos / 2);
    }

    /** Else the store has looked at the request, and is well. */
    private static boolean isNoAnswer(RuntimeException meaning) {
        return meaning instanceof RetryableException || meaning instanceof OutcomeUnknownException;
    }

    private void hangs(Route route, Deadline deadline) {
        suspects.addHanging(route.storeId(), deadline.timeoutNanos());
        channels.reconnect(route.address());
        router.tryAnother(route);
    }

    /** A region error: the request had no effect. Learns from it, and says what to do. */
    private RuntimeException heed(Route route, RegionError error, RetryState attempts) {
        return switch (error.getKindCase()) {
            case NOT_LEADER -> {
                long leader = error.getNotLeader().getLeader().getStoreId();
                boolean go = !route.isStaleRead() && router.leaderIs(route, leader);
                String what =
                        leader == 0
                                ? " and knows of no leader"
                                : ", store " + Long.toUnsignedString(leader) + " does";
                yield again(route, "does not lead region " + region(route) + what, go, attempts);
            }
            case EPOCH_NOT_MATCH -> {
                boolean go =
                        router.regionsAre(route, error.getEpochNotMatch().getCurrentRegionsList());
                yield again(
                        route,
                        "knows region " + region(route) + " under another epoch",
                        go,
                        attempts);
            }
            case REGION_NOT_FOUND ->
                    notThere(route, "does not hold region " + region(route), attempts);
            case KEY_NOT_IN_REGION -> {
                router.forget(route);
                yield again(
                        route, "says the key is not in region " + region(route), false, attempts);
            }
            case SERVER_IS_BUSY ->
                    new RetryableException(
                            attempts.note(route, "is busy"),
                            TimeUnit.MILLISECONDS.toNanos(error.getServerIsBusy().getBackoffMs()),
                            null);
            // Not repeated: a full disk does not empty within a timeout, and the caller can act.
            case STORE_NOT_WRITABLE ->
                    new RequestRejectedException(
                            route.store()
                                    + " refuses writes: "
                                    + error.getStoreNotWritable().getReason());
            case CLUSTER_MISMATCH ->
                    notThere(
                            route,
                            "belongs to cluster "
                                    + Long.toUnsignedString(
                                            error.getClusterMismatch().getClusterId())
                                    + ": this client works with cluster "
                                    + Long.toUnsignedString(route.context().getClusterId()),
                            attempts);
            case SESSION_EXPIRED ->
                    attempts.forgotten(
                            new SessionExpiredException(
                                    attempts.note(
                                            route,
                                            "says that region "
                                                    + region(route)
                                                    + " has forgotten the number of the write"),
                                    error.getSessionExpired().getMinSessionStartMs()));
            case KIND_NOT_SET -> { // of a newer server
                router.forget(route);
                yield again(
                        route, "refused for a reason this client does not know", false, attempts);
            }
        };
    }

    /** Whoever still names the store as the region's leader is to be doubted. */
    private RetryableException notThere(Route route, String what, RetryState attempts) {
        suspects.addLacking(route.storeId(), route.regionId(), attempts.deadline().timeoutNanos());
        router.tryAnother(route);
        return again(route, what, false, attempts);
    }

    private static RetryableException again(
            Route route, String what, boolean atOnce, RetryState attempts) {
        String message = attempts.note(route, what);
        return atOnce
                ? RetryableException.withoutBackoff(message)
                : new RetryableException(message);
    }

    private static String region(Route route) {
        return Long.toUnsignedString(route.regionId());
    }
}
