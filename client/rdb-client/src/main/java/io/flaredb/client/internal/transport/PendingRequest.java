package io.flaredb.client.internal.transport;

import io.flaredb.proto.kv.BatchCommand;
import io.flaredb.proto.kv.BatchResponse;
import io.flaredb.proto.kv.BatchResponse.ResponseCase;
import io.flaredb.proto.kv.KvMethod;
import io.grpc.Status;
import java.util.concurrent.CompletableFuture;

/** A request on the batch stream that is queued or awaiting its response. */
final class PendingRequest<R> {
    private final KvMethod.Batching<?, R> batching;
    private final BatchCommand command;
    private final Runnable onAttemptTimeout;
    private final long attemptTimeoutNanos;
    private final long deadlineNanos; // based on System.nanoTime
    private long nextTimeoutNanos; // the per-attempt timeout, then the deadline; event loop only
    private final CompletableFuture<R> result = new CompletableFuture<>();

    private PendingRequest(
            KvMethod.Batching<?, R> batching,
            BatchCommand wire,
            Runnable onAttemptTimeout,
            long attemptTimeoutNanos,
            long timeoutNanos) {
        long now = System.nanoTime();
        this.batching = batching;
        this.command = wire;
        this.onAttemptTimeout = onAttemptTimeout;
        this.attemptTimeoutNanos = attemptTimeoutNanos;
        this.nextTimeoutNanos = now + attemptTimeoutNanos;
        this.deadlineNanos = now + timeoutNanos;
    }

    /** Creates a request whose ID must be unique within its stream. */
    static <Q, R> PendingRequest<R> of(
            long id,
            KvMethod.Batching<Q, R> batching,
            Q request,
            long attemptTimeoutNanos,
            long timeoutNanos,
            Runnable onAttemptTimeout) {
        return new PendingRequest<>(
                batching,
                batching.wrapRequest(id, request),
                onAttemptTimeout,
                attemptTimeoutNanos,
                timeoutNanos);
    }

    long id() {
        return command.getId();
    }

    BatchCommand command() {
        return command;
    }

    /** Returns the time until the next timeout. */
    long remainingNanos(long nowNanos) {
        return nextTimeoutNanos - nowNanos;
    }

    /**
     * Restarts the per-attempt timeout from the last progress of a large response, and returns
     * whether any time remains.
     */
    boolean postponeTimeout(long nowNanos, long nanosSinceProgress) {
        long nanos = Math.min(attemptTimeoutNanos - nanosSinceProgress, deadlineNanos - nowNanos);
        nextTimeoutNanos = nowNanos + nanos;
        return nanos > 0;
    }

    /** Moves the next timeout to the deadline, and returns whether any time remains. */
    boolean extendToDeadline(long nowNanos) {
        nextTimeoutNanos = deadlineNanos;
        return deadlineNanos - nowNanos > 0;
    }

    /**
     * Handles the timeout of a sent request: starts a hedged attempt, or fails the request at its
     * deadline.
     */
    void onTimeout(long nowNanos) {
        if (extendToDeadline(nowNanos)) {
            onAttemptTimeout.run();
        } else {
            fail(Status.DEADLINE_EXCEEDED, true);
        }
    }

    /** Returns the future of the response. It fails with a {@link CallFailedException}. */
    CompletableFuture<R> result() {
        return result;
    }

    void onResponse(BatchResponse message, RequestStream.Owner owner) {
        R response = batching.unwrapResponse(message);
        if (response != null) {
            result.complete(response);
        } else if (message.getResponseCase() == ResponseCase.ERROR) {
            Status status =
                    Status.fromCodeValue(message.getError().getCode())
                            .withDescription(message.getError().getMessage());
            fail(owner.requestFailed(status), true);
        } else {
            fail(
                    Status.INTERNAL.withDescription("the response type does not match the request"),
                    true);
        }
    }

    /**
     * Fails the request.
     *
     * @param maybeSent false only if the store cannot have received it
     */
    void fail(Status status, boolean maybeSent) {
        result.completeExceptionally(new CallFailedException(status, maybeSent));
    }
}
