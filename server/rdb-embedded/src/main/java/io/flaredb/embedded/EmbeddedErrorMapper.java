package io.flaredb.embedded;

import io.flaredb.client.AccessDeniedException;
import io.flaredb.client.CorruptionException;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.WriteOutcome;
import io.flaredb.client.internal.retry.RetryableException;
import io.flaredb.client.internal.session.SessionExpiredException;
import io.flaredb.client.internal.spi.StoreNotWritableException;
import io.flaredb.client.snapshot.SnapshotLostException;
import io.flaredb.proto.kv.RegionError;
import io.flaredb.server.request.RequestFailure;
import io.flaredb.storage.ReadFailedException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Converts the errors of an embedded store into the exceptions of the API, or into a {@link
 * RetryableException} if the request had no effect and may succeed later.
 */
final class EmbeddedErrorMapper {
    private static final String TIMED_OUT = "the embedded store has not responded";

    private EmbeddedErrorMapper() {}

    static RuntimeException ofRegionError(RegionError error) {
        return switch (error.getKindCase()) {
            case SERVER_IS_BUSY ->
                    new RetryableException(
                            "the embedded store is busy: " + error.getServerIsBusy().getMessage(),
                            TimeUnit.MILLISECONDS.toNanos(error.getServerIsBusy().getBackoffMs()),
                            null);
            case SNAPSHOT_NOT_FOUND ->
                    new SnapshotLostException(error.getSnapshotNotFound().getTimestamp());
            case STORE_NOT_WRITABLE ->
                    new RequestRejectedException(
                            "the embedded store rejects writes: "
                                    + error.getStoreNotWritable().getReason(),
                            new StoreNotWritableException(error.getStoreNotWritable().getReason()));
            // The only replica is not the leader while it starts or stops, or after it has failed.
            case NOT_LEADER -> new RetryableException("the embedded store is not serving requests");
            case REGION_NOT_FOUND ->
                    new RetryableException("the embedded store has no region for the key");
            case EPOCH_NOT_MATCH, KEY_NOT_IN_REGION ->
                    new RetryableException("the range of the region has changed");
            case SESSION_EXPIRED ->
                    new SessionExpiredException(
                            "the session has expired",
                            error.getSessionExpired().getMinSessionStartMs());
            // Requests name no cluster.
            case CLUSTER_MISMATCH, KIND_NOT_SET ->
                    new IllegalStateException("unexpected error from the embedded store: " + error);
        };
    }

    static RuntimeException ofRead(RequestFailure failure) {
        String message = failure.message();
        Throwable cause = failure.cause();
        return switch (failure.code()) {
            case INVALID_ARGUMENT -> new InvalidRequestException(message, cause);
            case UNAUTHENTICATED, PERMISSION_DENIED ->
                    new AccessDeniedException(
                            AccessDeniedException.Reason.PERMISSION_DENIED, message, cause);
            case FAILED_PRECONDITION, RESOURCE_EXHAUSTED, ABORTED ->
                    new RequestRejectedException(message, cause);
            case DATA_LOSS -> new CorruptionException(message, cause);
            case UNAVAILABLE, CANCELLED, UNKNOWN -> new RetryableException(message, 0, cause);
            // An I/O error may be transient. Anything else is a bug or a JVM error.
            case INTERNAL ->
                    cause instanceof ReadFailedException
                            ? new RetryableException(message, 0, cause)
                            : new IllegalStateException(message, cause);
        };
    }

    /** An unknown outcome here cannot be resolved, because the store has stopped. */
    static RuntimeException ofWrite(RequestFailure failure) {
        return switch (failure.code()) {
            case INVALID_ARGUMENT,
                    UNAUTHENTICATED,
                    PERMISSION_DENIED,
                    FAILED_PRECONDITION,
                    RESOURCE_EXHAUSTED,
                    ABORTED ->
                    ofRead(failure);
            case UNAVAILABLE, CANCELLED, UNKNOWN, DATA_LOSS, INTERNAL ->
                    unknown(failure.message(), failure.cause(), null);
        };
    }

    static RetryableException readTimedOut() {
        return new RetryableException(TIMED_OUT);
    }

    /**
     * Returns the exception for a write that is still in flight at its deadline.
     *
     * @param resolver continues to wait for the write
     */
    static OutcomeUnknownException writeTimedOut(
            Supplier<CompletableFuture<WriteOutcome>> resolver) {
        return unknown(TIMED_OUT, null, resolver);
    }

    private static OutcomeUnknownException unknown(
            String reason,
            @Nullable Throwable cause,
            @Nullable Supplier<CompletableFuture<WriteOutcome>> resolver) {
        return new OutcomeUnknownException(
                "the write was started and may have happened, or may still happen: " + reason,
                cause,
                resolver);
    }
}
