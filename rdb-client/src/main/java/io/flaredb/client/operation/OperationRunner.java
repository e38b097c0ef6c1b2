package io.flaredb.client.operation;

import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.concurrent.Futures;
import io.flaredb.client.retry.Deadline;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.Semaphore;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Starts operations: gives each its deadline, bounds how many are under way, and hands results over
 * on the thread they are meant for.
 */
public final class OperationRunner {
    private final FlareDbOptions options;
    private final Lifecycle lifecycle;
    private final @Nullable Executor handOver; // null: on whichever thread has the result

    private OperationRunner(
            FlareDbOptions options, Lifecycle lifecycle, @Nullable Executor handOver) {
        this.options = options;
        this.lifecycle = lifecycle;
        this.handOver = handOver;
    }

    /** For the blocking views: the waiting thread is woken straight from the network thread. */
    public static OperationRunner direct(FlareDbOptions options, Lifecycle lifecycle) {
        return new OperationRunner(options, lifecycle, null);
    }

    /** For the asynchronous views: whatever the caller hangs on a future may block. */
    public static OperationRunner dispatching(FlareDbOptions options, Lifecycle lifecycle) {
        return new OperationRunner(options, lifecycle, options.executor());
    }

    /** What operations of all views share: whether the client is open, and the bound. */
    public static final class Lifecycle {
        private final Semaphore free;
        private volatile boolean closed;

        public Lifecycle(FlareDbOptions options) {
            this.free = new Semaphore(options.maxInFlight());
        }

        public void close() {
            closed = true;
        }
    }

    /**
     * Starts one operation. Throws nothing but errors; the future never fails with a
     * CompletionException.
     */
    <T extends @Nullable Object> CompletableFuture<T> start(
            Function<Deadline, CompletableFuture<T>> operation) {
        return start(operation, whole -> whole);
    }

    /**
     * As {@link #start(Function)}, for who wants only a part of the answer: a future less than with
     * {@code thenApply}.
     *
     * @param part throws nothing
     */
    <A extends @Nullable Object, T extends @Nullable Object> CompletableFuture<T> start(
            Function<Deadline, CompletableFuture<A>> operation, Function<A, T> part) {
        if (lifecycle.closed) {
            return CompletableFuture.failedFuture(
                    new RequestRejectedException("this client is closed"));
        }
        if (!lifecycle.free.tryAcquire()) {
            return CompletableFuture.failedFuture(
                    new UnavailableException(
                            options.maxInFlight()
                                    + " operations are in flight, as many as max-in-flight"
                                    + " allows: wait for some of them to end"));
        }
        CompletableFuture<A> running;
        try {
            running = operation.apply(Deadline.after(options.timeout()));
        } catch (RuntimeException e) { // an invalid request, say
            running = CompletableFuture.failedFuture(e);
        } catch (Error e) {
            lifecycle.free.release();
            throw e;
        }
        CompletableFuture<T> result = new CompletableFuture<>();
        // What is refused at once needs no thread; an answer, even that of an embedded store, does:
        // what hangs on it may block, or ask on and on.
        boolean sameThread = handOver == null || running.isCompletedExceptionally();
        running.whenComplete((answer, error) -> {
            lifecycle.free.release();
            Runnable ending = () -> end(result, answer, part, error, options.executor());
            if (sameThread) {
                ending.run();
            } else {
                Futures.dispatch(options.executor(), ending);
            }
        });
        return result;
    }

    private static <A extends @Nullable Object, T extends @Nullable Object> void end(
            CompletableFuture<T> result,
            A answer,
            Function<A, T> part,
            @Nullable Throwable error,
            Executor executor) {
        if (error == null) {
            result.complete(part.apply(answer));
            return;
        }
        Throwable cause = Futures.unwrap(error);
        result.completeExceptionally(
                cause instanceof OutcomeUnknownException unknown
                        ? unknown.withExecutor(executor)
                        : cause);
    }
}
