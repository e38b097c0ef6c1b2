package io.flaredb.client.retry;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.flaredb.client.concurrent.Futures;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * At most one of something under way at a time; who comes meanwhile shares it. They are told in the
 * order in which they came, so that what they do next keeps it. Thread-safe.
 */
public final class SingleFlight<T> {
    /** Who waits for the one under way; null: none is. */
    @GuardedBy("this")
    private @Nullable List<CompletableFuture<T>> waiting;

    /** Joins the one under way, or starts one. */
    public CompletableFuture<T> join(Supplier<CompletableFuture<T>> start) {
        CompletableFuture<T> mine = new CompletableFuture<>();
        if (isFirst(mine)) {
            start(start);
        }
        return mine;
    }

    /**
     * As {@link #join(Supplier)}, for who may have less time than the one who has started it.
     *
     * @param deadline until which to wait for another's; one's own must keep it by itself
     * @param peer who is asked, for the message
     * @return fails with a {@link RetryableException} at the deadline
     */
    public CompletableFuture<T> join(
            Supplier<CompletableFuture<T>> start, Deadline deadline, String peer) {
        CompletableFuture<T> mine = new CompletableFuture<>();
        if (isFirst(mine)) {
            start(start);
            return mine;
        }
        return mine.orTimeout(deadline.remainingNanos(), TimeUnit.NANOSECONDS)
                .exceptionallyCompose(failure ->
                        CompletableFuture.failedFuture(
                                failure instanceof TimeoutException
                                        ? new RetryableException(
                                                peer + " has not answered", 0, failure)
                                        : failure));
    }

    private synchronized boolean isFirst(CompletableFuture<T> mine) {
        List<CompletableFuture<T>> others = waiting;
        if (others != null) {
            others.add(mine);
            return false;
        }
        waiting = new ArrayList<>(List.of(mine));
        return true;
    }

    private void start(Supplier<CompletableFuture<T>> start) {
        Futures.started(start)
                .whenComplete((answer, error) -> {
                    for (CompletableFuture<T> each : ended()) {
                        if (error == null) {
                            each.complete(answer);
                        } else {
                            each.completeExceptionally(Futures.unwrap(error));
                        }
                    }
                });
    }

    /** From here on the next one may be started, also by those who are told of this one's end. */
    private synchronized List<CompletableFuture<T>> ended() {
        List<CompletableFuture<T>> told = waiting;
        waiting = null;
        return told == null ? List.of() : told;
    }
}
