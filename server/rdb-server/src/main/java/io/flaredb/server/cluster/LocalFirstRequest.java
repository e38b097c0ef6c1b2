package io.flaredb.server.cluster;

import com.google.protobuf.MessageLite;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.internal.retry.AttemptTimeouts;
import io.flaredb.client.internal.session.RequestTicket;
import io.flaredb.client.internal.session.SessionExpiredException;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.net.flow.Timer;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RegionError;
import io.flaredb.proto.kv.RequestId;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Makes the first attempt of a request within the process, and falls back to the network. If that
 * attempt may have had an effect, the fallback has the same request ID, and the first result wins.
 * Thread-safe.
 */
final class LocalFirstRequest<Q, R> {
    private final KvMethod<Q, R> method;
    private final Q request;
    private final @Nullable RequestTicket ticket;
    private final Function<Q, CompletableFuture<R>> network;
    private final Timer timer;
    private final Deadline deadline;
    private final CompletableFuture<R> result = new CompletableFuture<>();
    private final CompletableFuture<@Nullable Void> localHandled = new CompletableFuture<>();

    /** Whether the local attempt has completed or timed out. */
    private final AtomicBoolean ended = new AtomicBoolean();

    /** Whether the local attempt is known to have had no effect. */
    private volatile boolean rejected;

    /**
     * Creates the request.
     *
     * @param ticket the ID of a write whose caller has set none
     * @param network sends a request with retries, and assigns an ID if it has none
     */
    LocalFirstRequest(
            KvMethod<Q, R> method,
            Q request,
            @Nullable RequestTicket ticket,
            Function<Q, CompletableFuture<R>> network,
            Timer timer,
            Deadline deadline) {
        this.method = method;
        this.request = request;
        this.ticket = ticket;
        this.network = network;
        this.timer = timer;
        this.deadline = deadline;
    }

    CompletableFuture<R> start(ClusterClient.LocalAttempt<R> attempt) {
        CompletableFuture<R> local =
                Futures.started(() -> attempt.start(ticket == null ? null : ticket.id()));
        // A stalled store may never respond, but it loses the leadership.
        timer.poll(
                local,
                attemptTimeoutNanos(),
                () -> attempt.isLeader() ? attemptTimeoutNanos() : 0,
                this::fallBack);
        local.whenComplete((response, error) -> {
            if (error == null) {
                onLocalResponse(response);
            } else {
                onLocalFailure(Futures.unwrap(error));
            }
            localHandled.complete(null);
        });
        return result;
    }

    private long attemptTimeoutNanos() {
        int bytes = ((MessageLite) request).getSerializedSize();
        return Math.min(deadline.remainingNanos(), AttemptTimeouts.nanos(deadline, 0, bytes));
    }

    private void onLocalResponse(R response) {
        RegionError error = method.regionError(response);
        if (error == null) {
            ended.set(true);
            succeed(response);
            return;
        }
        rejected = true;
        if (ticket != null && error.hasSessionExpired()) {
            ticket.sessionExpired(error.getSessionExpired().getMinSessionStartMs());
        }
        fallBack();
    }

    private void onLocalFailure(Throwable cause) {
        if (cause instanceof OutcomeUnknownException) {
            fallBack();
            return;
        }
        rejected = true;
        if (ended.compareAndSet(false, true)) {
            fail(cause);
        }
    }

    private void fallBack() {
        if (!ended.compareAndSet(false, true)) {
            return;
        }
        Futures.started(() ->
                        network.apply(
                                ticket == null || rejected
                                        ? request
                                        : method.withRequestId(request, idOfAllParts(ticket))))
                .whenComplete((response, error) -> {
                    if (error == null) {
                        succeed(response);
                    } else {
                        failAfterLocalAttempt(Futures.unwrap(error));
                    }
                });
    }

    /** Without a fingerprint, a store would hash each part, and a split would change the parts. */
    private static RequestId idOfAllParts(RequestTicket assigned) {
        return assigned.id().toBuilder().setFingerprint(1).build();
    }

    /** A slow local attempt may still succeed until the deadline. */
    private void failAfterLocalAttempt(Throwable cause) {
        Runnable failure = () -> fail(failureOfBothAttempts(cause));
        localHandled.thenRun(timer.after(deadline.remainingNanos(), failure)).thenRun(failure);
    }

    private Throwable failureOfBothAttempts(Throwable fallbackFailure) {
        // The caller must not be told to replace a session that is not its own.
        Throwable cause =
                ticket != null && fallbackFailure instanceof SessionExpiredException
                        ? new UnavailableException(
                                String.valueOf(fallbackFailure.getMessage()), null)
                        : fallbackFailure;
        return rejected
                        || method.kind() != KvMethod.Kind.WRITE
                        || cause instanceof OutcomeUnknownException
                ? cause
                : new OutcomeUnknownException(
                        "the write was sent and may have happened, or may still happen: "
                                + cause.getMessage(),
                        cause,
                        null);
    }

    private void succeed(R response) {
        releaseTicket();
        result.complete(response);
    }

    private void fail(Throwable cause) {
        releaseTicket();
        result.completeExceptionally(cause);
    }

    /**
     * No caller can resolve an assigned ID, and the region rejects a late attempt with a released
     * one.
     */
    private void releaseTicket() {
        if (ticket != null) {
            ticket.release();
        }
    }
}
