package io.flaredb.client.internal.blocking;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.WriteOutcome;
import io.flaredb.net.flow.Futures;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.RejectedExecutionException;
import java.util.function.Function;

/**
 * Runs tasks on the thread that waits for a blocking update. The update's function therefore sees
 * the caller's thread locals and stack, and needs no thread pool that waiting callers could
 * exhaust.
 */
final class CallerRunsExecutor implements Executor {
    // Unbounded, but one update has at most one task at a time.
    private final BlockingQueue<Runnable> tasks = new LinkedBlockingQueue<>();

    @GuardedBy("this")
    private boolean shutDown;

    /**
     * Queues a task for the waiting thread.
     *
     * @throws RejectedExecutionException if the thread has stopped waiting
     */
    @Override
    public synchronized void execute(Runnable task) {
        if (shutDown) {
            throw new RejectedExecutionException("the caller was interrupted");
        }
        tasks.add(task);
    }

    /**
     * Runs tasks until the future of a write completes. May be called only once.
     *
     * @param toOutcome converts the result if the write is resolved after an interrupt
     * @param resolveExecutor completes {@link OutcomeUnknownException#resolveAsync} after an
     *     interrupt
     */
    <T> T runUntilDone(
            CompletableFuture<T> future,
            Function<? super T, WriteOutcome> toOutcome,
            Executor resolveExecutor) {
        future.whenComplete((result, error) -> tasks.add(() -> {}));
        try {
            while (!future.isDone()) {
                tasks.take().run();
            }
            return future.get();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt(); // so that a queued function sees the interrupt
            shutDown();
            throw FutureWaiter.interruptedWrite(
                    mapFunctionFailure(future), toOutcome, resolveExecutor);
        } catch (ExecutionException e) {
            throw FutureWaiter.toCallerException(e);
        }
    }

    /**
     * Reports a failed or rejected update function as having had no effect. The function runs
     * between compare-and-swap attempts, so no write is in flight at that time.
     */
    private static <T> CompletableFuture<T> mapFunctionFailure(CompletableFuture<T> update) {
        return Futures.mapFailure(
                update,
                cause ->
                        cause instanceof FlareDbException
                                ? cause
                                : new UnavailableException("the update was abandoned", cause));
    }

    /** Rejects new tasks and runs the queued ones, so that the update always completes. */
    private void shutDown() {
        synchronized (this) {
            shutDown = true;
        }
        tasks.forEach(Runnable::run);
    }
}
