package io.flaredb.net.flow;

import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.ForkJoinWorkerThread;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/** Helpers for starting, completing and waiting for {@link CompletableFuture}s. */
public final class Futures {
    private Futures() {}

    /** Starts an asynchronous task and converts anything that it throws into a failed future. */
    public static <T extends @Nullable Object> CompletableFuture<T> started(
            Supplier<CompletableFuture<T>> task) {
        try {
            return task.get();
        } catch (Throwable e) { // otherwise the caller would wait forever
            return CompletableFuture.failedFuture(e);
        }
    }

    /** Runs an action when a future completes in any way, and then completes like that future. */
    public static <T extends @Nullable Object> CompletableFuture<T> always(
            CompletableFuture<T> future, Runnable action) {
        return future.whenComplete((result, error) -> action.run());
    }

    /** Returns whether a future has already completed normally. */
    public static boolean hasSucceeded(CompletableFuture<?> future) {
        return future.isDone() && !future.isCompletedExceptionally();
    }

    /** Returns the cause of a future that has already failed. */
    public static Throwable failureOf(CompletableFuture<?> failed) {
        return failed.handle(
                        (result, error) -> error == null ? new AssertionError() : unwrap(error))
                .join();
    }

    /** Removes the {@link CompletionException}s that dependent stages wrap around a failure. */
    public static Throwable unwrap(Throwable error) {
        Throwable cause = error.getCause();
        return error instanceof CompletionException && cause != null ? unwrap(cause) : error;
    }

    /** Replaces the failure of a future. The function receives the {@linkplain #unwrap cause}. */
    public static <T extends @Nullable Object> CompletableFuture<T> mapFailure(
            CompletableFuture<T> future, UnaryOperator<Throwable> mapper) {
        return future.exceptionallyCompose(
                error -> CompletableFuture.failedFuture(mapper.apply(unwrap(error))));
    }

    /** Starts a task for each item, and completes after all of them. */
    public static <T> CompletableFuture<Void> forEach(
            Collection<T> items, Function<T, CompletableFuture<?>> task) {
        // A sized stream fails if a concurrent collection changes meanwhile, and an iterator does
        // not.
        List<CompletableFuture<?>> started = new ArrayList<>();
        for (T item : items) {
            started.add(task.apply(item));
        }
        return CompletableFuture.allOf(started.toArray(CompletableFuture<?>[]::new));
    }

    /**
     * Waits like {@link CompletableFuture#get()}. In a {@link ForkJoinPool}, that method runs
     * unrelated tasks on the waiting thread, which would take them for a part of the transaction
     * that it is running, or for the owner of its locks. It also throws if the pool has reached its
     * thread limit.
     */
    public static <T extends @Nullable Object> T await(CompletableFuture<T> future)
            throws ExecutionException, InterruptedException {
        if (!future.isDone() && Thread.currentThread() instanceof ForkJoinWorkerThread) {
            CompletionBlocker blocker = new CompletionBlocker(new CountDownLatch(1));
            future.whenComplete((result, error) -> blocker.done.countDown());
            try {
                ForkJoinPool.managedBlock(blocker);
            } catch (RejectedExecutionException noSpareThread) {
                blocker.block();
            }
        }
        return future.get();
    }

    /** Waits for a cleanup that cannot fail. After an interrupt, it continues in the background. */
    public static void awaitUnlessInterrupted(CompletableFuture<?> cleanup) {
        try {
            await(cleanup);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        } catch (ExecutionException e) {
            throw new IllegalStateException(e);
        }
    }

    private record CompletionBlocker(CountDownLatch done) implements ForkJoinPool.ManagedBlocker {
        @Override
        public boolean block() throws InterruptedException {
            done.await();
            return true;
        }

        @Override
        public boolean isReleasable() {
            return done.getCount() == 0;
        }
    }

    /** Starts a task after a future has succeeded, whatever its result is. */
    public static <T extends @Nullable Object> CompletableFuture<T> after(
            CompletableFuture<?> first, Supplier<? extends CompletionStage<T>> next) {
        return first.thenCompose(result -> next.get());
    }

    /** Replaces the result of a future, and keeps its failure. */
    public static <T> CompletableFuture<T> thenReturn(CompletableFuture<?> future, T value) {
        return future.thenApply(result -> value);
    }

    /** Returns a future that succeeds when the given one completes in any way. */
    public static CompletableFuture<Boolean> settled(CompletableFuture<?> future) {
        return future.handle((result, error) -> true);
    }

    /** Passes a future's failure, or null after a success, to an action. */
    public static <T extends @Nullable Object> CompletableFuture<T> whenEnded(
            CompletableFuture<T> future, Consumer<@Nullable Throwable> action) {
        return future.whenComplete((result, error) -> action.accept(error));
    }

    /** Completes a future with the arguments of a {@code whenComplete} callback. */
    public static <T extends @Nullable Object> void complete(
            CompletableFuture<T> future, T result, @Nullable Throwable error) {
        if (error == null) {
            future.complete(result);
        } else {
            future.completeExceptionally(error);
        }
    }

    /** Submits a task, and returns false if the executor rejects it. */
    public static boolean tryExecute(Executor executor, Runnable task) {
        try {
            executor.execute(task);
            return true;
        } catch (RejectedExecutionException closed) {
            return false;
        }
    }

    /**
     * Runs a task that completes a future, even if the executor rejects it.
     *
     * <p>The fallback is the common pool. The calling thread is the last resort: it may be a
     * network thread, and a dependent stage that blocks there can deadlock.
     */
    public static void dispatch(Executor executor, Runnable completion) {
        try {
            executor.execute(completion);
        } catch (Throwable rejected) {
            try {
                ForkJoinPool.commonPool().execute(completion);
            } catch (RuntimeException | Error noThread) {
                completion.run();
            }
        }
    }

    /**
     * Returns a new future that receives the value or the failure of {@code future}. A task on
     * {@code executor} completes it, so its dependent stages run there.
     */
    public static <T extends @Nullable Object> CompletableFuture<T> completeOn(
            Executor executor, CompletableFuture<T> future) {
        return relay(future, executor, future.newIncompleteFuture());
    }

    /**
     * Passes the value or the failure of {@code stage} to {@code result}. A task on {@code
     * executor} completes {@code result}, so its dependent stages run there.
     *
     * @return {@code result}
     */
    public static <T extends @Nullable Object> CompletableFuture<T> relay(
            CompletionStage<T> stage, Executor executor, CompletableFuture<T> result) {
        stage.whenComplete((value, error) ->
                dispatch(
                        executor,
                        () -> complete(result, value, error == null ? null : unwrap(error))));
        return result;
    }

    /**
     * Completes once a condition holds. It is checked every 20 ms, on any thread.
     *
     * @param condition must hold eventually, and must not block or throw
     */
    public static CompletableFuture<Boolean> poll(BooleanSupplier condition) {
        CompletableFuture<Boolean> met = new CompletableFuture<>();
        pollLater(condition, met);
        return met;
    }

    private static void pollLater(BooleanSupplier condition, CompletableFuture<Boolean> met) {
        CompletableFuture.delayedExecutor(20, TimeUnit.MILLISECONDS, ForkJoinPool.commonPool())
                .execute(() -> {
                    if (condition.getAsBoolean()) {
                        met.complete(true);
                    } else {
                        pollLater(condition, met);
                    }
                });
    }
}
