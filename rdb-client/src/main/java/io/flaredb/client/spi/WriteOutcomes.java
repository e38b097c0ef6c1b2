package io.flaredb.client.spi;

import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.WriteOutcome;
import io.flaredb.client.concurrent.Futures;
import io.flaredb.client.retry.RetryableException;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/** What became of a write, told from how its future ends. */
public final class WriteOutcomes {
    private WriteOutcomes() {}

    /**
     * Waits for a write, under way or ended.
     *
     * @param done what its answer means
     * @return fails with an {@link OutcomeUnknownException} only
     */
    public static <T extends @Nullable Object> CompletableFuture<WriteOutcome> of(
            CompletableFuture<T> write, Function<? super T, WriteOutcome> done) {
        return of(write, done, unknown -> unknown.resolveAsync(Runnable::run));
    }

    /**
     * As {@link #of(CompletableFuture, Function)}.
     *
     * @param resolve asks further where the write ended without an answer
     */
    public static <T extends @Nullable Object> CompletableFuture<WriteOutcome> of(
            CompletableFuture<T> write,
            Function<? super T, WriteOutcome> done,
            Function<OutcomeUnknownException, CompletableFuture<WriteOutcome>> resolve) {
        return write.handle((answer, error) ->
                        error == null
                                ? CompletableFuture.completedFuture(done.apply(answer))
                                : ofFailure(Futures.unwrap(error), resolve))
                .thenCompose(Function.identity());
    }

    private static CompletableFuture<WriteOutcome> ofFailure(
            Throwable failure,
            Function<OutcomeUnknownException, CompletableFuture<WriteOutcome>> resolve) {
        if (failure instanceof OutcomeUnknownException unknown) {
            return resolve.apply(unknown);
        }
        if (failure instanceof InvalidRequestException
                || failure instanceof RequestRejectedException
                || failure instanceof UnavailableException
                || failure instanceof RetryableException) {
            return CompletableFuture.completedFuture(new WriteOutcome.NotApplied());
        }
        return CompletableFuture.failedFuture(
                new OutcomeUnknownException(
                        "what became of the write is not known: " + failure.getMessage(), failure));
    }
}
