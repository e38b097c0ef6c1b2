package io.flaredb.client.internal.transport;

import io.flaredb.client.AccessDeniedException;
import io.flaredb.client.AccessDeniedException.Reason;
import io.flaredb.client.CorruptionException;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.internal.retry.RetryableException;
import io.grpc.Status;

/**
 * Decides whether a failed gRPC call may be retried, and otherwise converts it into an API
 * exception.
 */
public final class ErrorClassifier {
    private ErrorClassifier() {}

    /**
     * Classifies the failure of a read.
     *
     * @param peer the server's name for the error message
     * @return a {@link RetryableException} or an exception of the public API
     */
    public static RuntimeException ofRead(String peer, CallFailedException failed) {
        if (failed.isHandshakeFailure()) {
            return new AccessDeniedException(
                    Reason.TLS_HANDSHAKE, peer + " " + failed.describe(), failed);
        }
        return switch (failed.status().getCode()) {
            case INVALID_ARGUMENT, OUT_OF_RANGE, NOT_FOUND ->
                    new InvalidRequestException(description(peer, failed), failed);
            case PERMISSION_DENIED -> denied(Reason.PERMISSION_DENIED, peer, failed);
            case UNAUTHENTICATED ->
                    failed.isIdentityOutdated()
                            ? RetryableException.withoutBackoff(
                                    peer + " " + description(peer, failed))
                            : denied(Reason.UNAUTHENTICATED, peer, failed);
            case FAILED_PRECONDITION, ALREADY_EXISTS ->
                    new RequestRejectedException(
                            peer + " rejected the request: " + description(peer, failed), failed);
            case UNIMPLEMENTED ->
                    new RequestRejectedException(
                            peer
                                    + " does not support this operation; check that it is a FlareDB server of the client's release or a later one",
                            failed);
            case DATA_LOSS ->
                    new CorruptionException(
                            peer + " detected data corruption: " + description(peer, failed),
                            failed);
            case OK,
                    CANCELLED,
                    UNKNOWN,
                    DEADLINE_EXCEEDED,
                    RESOURCE_EXHAUSTED,
                    ABORTED,
                    INTERNAL,
                    UNAVAILABLE ->
                    new RetryableException(peer + " " + failed.describe(), 0, failed);
        };
    }

    /**
     * Classifies the failure of an idempotent write, which is retryable unless the store definitely
     * rejected it.
     */
    public static RuntimeException ofWrite(String peer, CallFailedException failed) {
        return !failed.maybeSent() || hadNoEffect(failed)
                ? ofRead(peer, failed)
                : new RetryableException(peer + " " + failed.describe(), 0, failed);
    }

    /**
     * Classifies the failure of a change that has no request ID and must not be retried once it may
     * have been applied.
     */
    public static RuntimeException ofChange(String peer, CallFailedException failed) {
        return !failed.maybeSent() || hadNoEffect(failed)
                ? ofRead(peer, failed)
                : new OutcomeUnknownException(
                        "the change was sent and may have happened, or may still happen: "
                                + peer
                                + " "
                                + failed.describe(),
                        failed);
    }

    /** Returns whether the status proves that a sent request had no effect. */
    public static boolean hadNoEffect(CallFailedException failed) {
        return switch (failed.status().getCode()) {
            case INVALID_ARGUMENT,
                    FAILED_PRECONDITION,
                    UNIMPLEMENTED,
                    PERMISSION_DENIED,
                    UNAUTHENTICATED ->
                    true;
            case OK,
                    CANCELLED,
                    UNKNOWN,
                    DEADLINE_EXCEEDED,
                    NOT_FOUND,
                    ALREADY_EXISTS,
                    RESOURCE_EXHAUSTED,
                    ABORTED,
                    OUT_OF_RANGE,
                    INTERNAL,
                    UNAVAILABLE,
                    DATA_LOSS ->
                    false;
        };
    }

    /** Returns whether a server rejected a request in its present state, for example at a limit. */
    public static boolean isRejectedByServer(Throwable error) {
        return error.getCause() instanceof CallFailedException failed
                && failed.status().getCode() == Status.Code.FAILED_PRECONDITION;
    }

    /** Returns whether a server denied a request. The request then had no effect. */
    public static boolean isDenial(Status status) {
        return status.getCode() == Status.Code.PERMISSION_DENIED
                || status.getCode() == Status.Code.UNAUTHENTICATED;
    }

    private static AccessDeniedException denied(
            Reason reason, String peer, CallFailedException failed) {
        return new AccessDeniedException(
                reason, peer + " denied access: " + description(peer, failed), failed);
    }

    private static String description(String peer, CallFailedException failed) {
        String description = failed.status().getDescription();
        return description == null ? peer + " gave no reason" : description;
    }
}
