package io.flaredb.client.internal.spi;

import io.flaredb.client.AccessDeniedException;
import io.flaredb.client.CasResult;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.WriteOutcome;
import io.flaredb.client.internal.retry.RetryableException;
import io.flaredb.net.flow.Futures;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/** Derives the {@link WriteOutcome} of a write from its future. */
public final class WriteOutcomes {
    private WriteOutcomes() {}

    /** Returns the outcome of a successful write that has no result. */
    public static WriteOutcome written(@Nullable Object response) {
        return new WriteOutcome.Written();
    }

    /** Returns the outcome of a successful write that gave its key this version. */
    public static WriteOutcome swapped(long version) {
        return new WriteOutcome.Swap(new CasResult.Swapped(version));
    }

    /** Returns the outcome of a write that needs an existing key, given its new version. */
    public static WriteOutcome swappedIfPresent(OptionalLong version) {
        return version.isPresent()
                ? swapped(version.getAsLong())
                : new WriteOutcome.Swap(new CasResult.Conflict(0, Optional.empty()));
    }

    /** Returns the outcome of a delete without a version. */
    public static WriteOutcome deleted(boolean existed) {
        return swappedIfPresent(existed ? OptionalLong.of(0) : OptionalLong.empty());
    }

    /**
     * Waits for a write and resolves it if it ends with an unknown outcome.
     *
     * @param outcome converts the result of a successful write
     * @return a future that can fail only with {@link OutcomeUnknownException}
     */
    public static <T extends @Nullable Object> CompletableFuture<WriteOutcome> of(
            CompletableFuture<T> write, Function<? super T, WriteOutcome> outcome) {
        return of(write, outcome, unknown -> unknown.resolveAsync(Runnable::run));
    }

    /**
     * Like {@link #of(CompletableFuture, Function)}, with custom handling of an unknown outcome.
     */
    public static <T extends @Nullable Object> CompletableFuture<WriteOutcome> of(
            CompletableFuture<T> write,
            Function<? super T, WriteOutcome> outcome,
            Function<OutcomeUnknownException, CompletableFuture<WriteOutcome>> onUnknown) {
        return write.handle((result, error) ->
                        error == null
                                ? CompletableFuture.completedFuture(outcome.apply(result))
                                : ofFailure(Futures.unwrap(error), onUnknown))
                .thenCompose(Function.identity());
    }

    private static CompletableFuture<WriteOutcome> ofFailure(
            Throwable failure,
            Function<OutcomeUnknownException, CompletableFuture<WriteOutcome>> onUnknown) {
        if (failure instanceof OutcomeUnknownException unknown) {
            return onUnknown.apply(unknown);
        }
        if (failure instanceof InvalidRequestException
                || failure instanceof RequestRejectedException
                || failure instanceof AccessDeniedException
                || failure instanceof UnavailableException
                || failure instanceof RetryableException) {
            return CompletableFuture.completedFuture(new WriteOutcome.NotApplied());
        }
        return CompletableFuture.failedFuture(
                new OutcomeUnknownException(
                        "the outcome of the write is unknown: " + failure.getMessage(), failure));
    }
}
