package io.flaredb.client.internal.transport;

import com.google.common.primitives.Ints;
import io.flaredb.proto.kv.BatchCommand;
import io.flaredb.proto.kv.BatchResponse;
import io.flaredb.proto.kv.BatchResponse.ResponseCase;
import io.flaredb.proto.kv.KvMethod;
import io.grpc.Status;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/** A request on the batch stream that is queued or awaiting its response. */
final class PendingRequest<Q, R> {
    /** A queued request is not sent with less time left than this or half of its timeout. */
    private static final long RESERVE_NANOS = TimeUnit.SECONDS.toNanos(1);

    private final long id;
    private final KvMethod.Batching<Q, R> batching;
    private final Q request;
    private final long regionId;
    private final Runnable onAttemptTimeout;
    private final long attemptTimeoutNanos;
    private final long startNanos = System.nanoTime();
    private final long deadlineNanos;
    private final CompletableFuture<R> result = new CompletableFuture<>();

    // Event loop only.
    private long nextCheckNanos;
    private boolean attemptTimedOut;

    /** Creates a request whose ID must be unique within its stream. */
    PendingRequest(
            long id,
            KvMethod.Batching<Q, R> batching,
            Q request,
            long regionId,
            long attemptTimeoutNanos,
            long timeoutNanos,
            Runnable onAttemptTimeout) {
        this.id = id;
        this.batching = batching;
        this.request = request;
        this.regionId = regionId;
        this.onAttemptTimeout = onAttemptTimeout;
        this.attemptTimeoutNanos = attemptTimeoutNanos;
        this.nextCheckNanos = startNanos + LivenessProbe.firstCheckNanos(attemptTimeoutNanos);
        this.deadlineNanos = startNanos + timeoutNanos;
    }

    long id() {
        return id;
    }

    BatchCommand toCommand(long nowNanos) {
        long timeoutMs = Math.max(1, TimeUnit.NANOSECONDS.toMillis(deadlineNanos - nowNanos));
        return batching.wrapRequest(id, request, Ints.saturatedCast(timeoutMs));
    }

    /** Returns the time until the next check or the deadline. */
    long remainingNanos(long nowNanos) {
        return nextCheckNanos - nowNanos;
    }

    /** Returns the time until sending the request would risk an unknown outcome. */
    long nanosLeftToSend(long nowNanos) {
        return deadlineNanos - nowNanos - Math.min(RESERVE_NANOS, (deadlineNanos - startNanos) / 2);
    }

    boolean isExpired(long nowNanos) {
        return deadlineNanos - nowNanos <= 0;
    }

    /**
     * Runs a {@link LivenessProbe#check} if one is due. Returns true once, when the attempt times
     * out.
     */
    boolean checkTimeout(long nowNanos, LivenessProbe liveness, boolean isUnprobed) {
        if (attemptTimedOut || remainingNanos(nowNanos) > 0) {
            return false;
        }
        long nanos = liveness.check(regionId, startNanos, attemptTimeoutNanos, isUnprobed);
        attemptTimedOut = nanos <= 0;
        nextCheckNanos =
                attemptTimedOut
                        ? deadlineNanos
                        : nowNanos + Math.min(nanos, deadlineNanos - nowNanos);
        return attemptTimedOut;
    }

    /**
     * Handles the timeout of a sent request: starts a hedged attempt, or fails the request at its
     * deadline.
     */
    void onTimeout(long nowNanos) {
        if (!isExpired(nowNanos)) {
            onAttemptTimeout.run();
        } else {
            fail(Status.DEADLINE_EXCEEDED, true);
        }
    }

    /** Returns the future of the response. It fails with a {@link CallFailedException}. */
    CompletableFuture<R> result() {
        return result;
    }

    void onResponse(BatchResponse message, RequestBatcher owner) {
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
