package io.flaredb.client.internal.blocking;

import io.flaredb.client.FlareDbException;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.WriteOutcome;
import io.flaredb.client.internal.spi.WriteOutcomes;
import io.flaredb.net.flow.Futures;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Waits for futures in the blocking clients, and converts failures and interrupts into API
 * exceptions.
 */
public final class FutureWaiter {
    private FutureWaiter() {}

    /**
     * Waits for a read. An interrupt fails the read even if its result is already available.
     * Otherwise a thread that only reads from an embedded store would never notice the interrupt.
     */
    public static <T extends @Nullable Object> T read(CompletableFuture<T> future) {
        try {
            T result = Futures.await(future);
            if (Thread.currentThread().isInterrupted()) {
                throw interruptedRead();
            }
            return result;
        } catch (ExecutionException e) {
            throw toCallerException(e);
        } catch (InterruptedException e) {
            throw interruptedRead();
        }
    }

    /** Waits for a resource like a read, and closes it if the caller cannot receive it. */
    public static <T> T resource(CompletableFuture<T> future, Consumer<T> close) {
        try {
            return read(future);
        } catch (RuntimeException e) {
            future.cancel(false);
            future.thenAccept(close);
            throw e;
        }
    }

    /**
     * Starts an operation that has no time limit, and waits for it. An interrupt cancels the
     * operation. If it has already completed, this method returns its result and keeps the
     * interrupt flag.
     */
    public static <T> T interruptibly(Supplier<CompletableFuture<T>> operation)
            throws InterruptedException {
        if (Thread.interrupted()) {
            throw new InterruptedException();
        }
        CompletableFuture<T> future = operation.get();
        try {
            return Futures.await(future);
        } catch (ExecutionException e) {
            throw toCallerException(e);
        } catch (InterruptedException e) {
            if (future.cancel(false) || future.isCompletedExceptionally()) {
                throw e;
            }
            Thread.currentThread().interrupt();
            return future.join();
        }
    }

    /** Waits for an administrative change, whose outcome cannot be resolved. */
    public static <T extends @Nullable Object> T change(CompletableFuture<T> future) {
        try {
            return Futures.await(future);
        } catch (ExecutionException e) {
            throw toCallerException(e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new OutcomeUnknownException(
                    "interrupted while waiting for the response: the change may have happened, or"
                            + " may still happen");
        }
    }

    /**
     * Waits for a write.
     *
     * @param toOutcome converts the result if the write is resolved after an interrupt
     * @param resolveExecutor completes {@link OutcomeUnknownException#resolveAsync} after an
     *     interrupt
     */
    static <T extends @Nullable Object> T write(
            CompletableFuture<T> future,
            Function<? super T, WriteOutcome> toOutcome,
            Executor resolveExecutor) {
        try {
            return Futures.await(future);
        } catch (ExecutionException e) {
            throw toCallerException(e);
        } catch (InterruptedException e) {
            throw interruptedWrite(future, toOutcome, resolveExecutor);
        }
    }

    private static UnavailableException interruptedRead() {
        Thread.currentThread().interrupt();
        return new UnavailableException("interrupted while waiting for the response");
    }

    static <T extends @Nullable Object> OutcomeUnknownException interruptedWrite(
            CompletableFuture<T> future,
            Function<? super T, WriteOutcome> toOutcome,
            Executor resolveExecutor) {
        Thread.currentThread().interrupt();
        return new OutcomeUnknownException(
                        "interrupted while waiting for the response: the write may have happened, or"
                                + " may still happen",
                        null,
                        () -> WriteOutcomes.of(future, toOutcome))
                .withExecutor(resolveExecutor);
    }

    /** Returns the exception that a blocking method throws for a failed future. */
    static RuntimeException toCallerException(ExecutionException e) {
        Throwable cause = Objects.requireNonNull(e.getCause());
        if (cause instanceof FlareDbException failure) {
            return failure.withCallerStack();
        }
        return FutureWaiter.<RuntimeException>rethrow(cause);
    }

    /** The application's own code may throw a checked exception, as Kotlin does. */
    @SuppressWarnings("unchecked")
    private static <E extends Throwable> RuntimeException rethrow(Throwable failure) throws E {
        throw (E) failure;
    }
}
