package io.flaredb.embedded;

import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.pd.PlacementDriverException;
import io.flaredb.pd.tso.TimestampsUnavailableException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Supplier;

/**
 * Changes the metadata of an embedded placement driver on another thread, because a commit waits
 * for the disk.
 */
final class EmbeddedPdChange {
    private EmbeddedPdChange() {}

    /**
     * Starts a change.
     *
     * @param unknownOutcome starts the message of an {@link OutcomeUnknownException}
     */
    static <R> CompletableFuture<R> run(
            Supplier<R> change, String unknownOutcome, Deadline deadline) {
        return CompletableFuture.supplyAsync(
                        change, work -> Thread.ofVirtual().name("pd-change").start(work))
                .orTimeout(deadline.remainingNanos(), TimeUnit.NANOSECONDS)
                .exceptionallyCompose(error ->
                        CompletableFuture.failedFuture(
                                toApiException(Futures.unwrap(error), unknownOutcome)));
    }

    private static Throwable toApiException(Throwable failure, String unknownOutcome) {
        String message = String.valueOf(failure.getMessage());
        return switch (failure) {
            case PlacementDriverException.InvalidRequest unused ->
                    new InvalidRequestException(message, failure);
            case PlacementDriverException.NotFound unused ->
                    new InvalidRequestException(message, failure);
            case PlacementDriverException.Unavailable unused ->
                    new OutcomeUnknownException(unknownOutcome + ": " + message, failure);
            case TimestampsUnavailableException unused ->
                    new OutcomeUnknownException(unknownOutcome + ": " + message, failure);
            case PlacementDriverException unused -> new RequestRejectedException(message, failure);
            case TimeoutException unused ->
                    new OutcomeUnknownException(
                            unknownOutcome + ": the embedded store has not responded", failure);
            default -> failure;
        };
    }
}
