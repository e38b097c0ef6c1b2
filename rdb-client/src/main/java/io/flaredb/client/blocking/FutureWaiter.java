package io.flaredb.client.blocking;

import io.flaredb.client.FlareDbException;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.WriteOutcome;
import io.flaredb.client.concurrent.Futures;
import io.flaredb.client.spi.WriteOutcomes;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/** Waits for futures on behalf of the blocking views. */
final class FutureWaiter {
    private FutureWaiter() {}

    /**
     * Waits for the answer of something that changes nothing. An interrupt ends it even if there is
     * nothing to wait for, as in an embedded store: else a thread that only reads would not notice.
     */
    static <T extends @Nullable Object> T read(CompletableFuture<T> running) {
        try {
            T answer = Futures.await(running);
            if (Thread.currentThread().isInterrupted()) {
                throw interruptedRead();
            }
            return answer;
        } catch (ExecutionException e) {
            throw here(e);
        } catch (InterruptedException e) {
            throw interruptedRead();
        }
    }

    /** Waits for the end of a change that is not a write of keys. */
    static <T extends @Nullable Object> T change(CompletableFuture<T> running) {
        try {
            return Futures.await(running);
        } catch (ExecutionException e) {
            throw here(e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new OutcomeUnknownException(
                    "interrupted while waiting for the response: the change may have happened, or"
                            + " may still happen");
        }
    }

    /**
     * Waits for the answer of a write.
     *
     * @param done what the answer means, for one who comes back after an interrupt
     * @param handOver what such a one's {@link OutcomeUnknownException#resolveAsync} completes on
     */
    static <T extends @Nullable Object> T write(
            CompletableFuture<T> running,
            Function<? super T, WriteOutcome> done,
            Executor handOver) {
        try {
            return Futures.await(running);
        } catch (ExecutionException e) {
            throw here(e);
        } catch (InterruptedException e) {
            throw interruptedWrite(running, done, handOver);
        }
    }

    private static UnavailableException interruptedRead() {
        Thread.currentThread().interrupt();
        return new UnavailableException("interrupted while waiting for the response");
    }

    static <T extends @Nullable Object> OutcomeUnknownException interruptedWrite(
            CompletableFuture<T> running,
            Function<? super T, WriteOutcome> done,
            Executor handOver) {
        Thread.currentThread().interrupt();
        return new OutcomeUnknownException(
                        "interrupted while waiting for the response: the write may have happened, or"
                                + " may still happen",
                        null,
                        () -> WriteOutcomes.of(running, done))
                .withExecutor(handOver);
    }

    /** What a blocking method throws for a future that has failed. */
    static RuntimeException here(ExecutionException e) {
        Throwable cause = e.getCause();
        if (cause instanceof FlareDbException failure) {
            return failure.withCallerStack();
        }
        if (cause instanceof RuntimeException other) { // thrown by the function of an update
            return other;
        }
        if (cause instanceof Error error) {
            throw error;
        }
        return new IllegalStateException(cause);
    }
}
