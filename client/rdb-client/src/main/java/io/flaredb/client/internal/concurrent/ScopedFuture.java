package io.flaredb.client.internal.concurrent;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Executor;
import java.util.function.BiFunction;
import java.util.function.Consumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * A future whose dependent stages run in a scope, such as the body of a transaction. They stay in
 * it on the application's executors, and after {@code thenCompose} or {@code thenCombine} with a
 * future that another thread completes, for example an HTTP call. Thread-safe.
 */
final class ScopedFuture<T extends @Nullable Object> extends CompletableFuture<T> {
    private final ApplicationCode stages;
    private final Executor executor;

    /**
     * @param executor continues the scope after a future that another thread completes
     */
    ScopedFuture(ApplicationCode stages, Executor executor) {
        this.stages = stages;
        this.executor = executor;
    }

    /** A direct relay would overflow the stack when a loop of nested stages unwinds. */
    private <U extends @Nullable Object> CompletionStage<U> inScope(CompletionStage<U> stage) {
        return !stages.hasScope() || (stage instanceof ScopedFuture<U> own && own.stages == stages)
                ? stage
                : stages.completeOn(executor, stage);
    }

    /** Called by the thread that adds a stage to this future. */
    @Override
    public <U extends @Nullable Object> CompletableFuture<U> newIncompleteFuture() {
        stages.onNewDependent();
        return new ScopedFuture<>(stages, executor);
    }

    /** Called by the thread that makes another future depend on this one. */
    @Override
    public CompletableFuture<T> toCompletableFuture() {
        stages.onNewDependent();
        return this;
    }

    @Override
    public Executor defaultExecutor() {
        return stages.on(super.defaultExecutor());
    }

    @Override
    public <U extends @Nullable Object> CompletableFuture<U> thenCompose(
            Function<? super T, ? extends CompletionStage<U>> next) {
        return super.thenCompose(value -> inScope(next.apply(value)));
    }

    @Override
    public <U extends @Nullable Object> CompletableFuture<U> thenComposeAsync(
            Function<? super T, ? extends CompletionStage<U>> next) {
        return thenComposeAsync(next, super.defaultExecutor());
    }

    @Override
    public <U extends @Nullable Object> CompletableFuture<U> thenComposeAsync(
            Function<? super T, ? extends CompletionStage<U>> next, Executor threads) {
        return super.thenComposeAsync(value -> inScope(next.apply(value)), stages.on(threads));
    }

    @Override
    public <U extends @Nullable Object> CompletableFuture<U> thenApplyAsync(
            Function<? super T, ? extends U> next, Executor threads) {
        return super.thenApplyAsync(next, stages.on(threads));
    }

    @Override
    public CompletableFuture<Void> thenAcceptAsync(Consumer<? super T> next, Executor threads) {
        return super.thenAcceptAsync(next, stages.on(threads));
    }

    @Override
    public CompletableFuture<Void> thenRunAsync(Runnable next, Executor threads) {
        return super.thenRunAsync(next, stages.on(threads));
    }

    @Override
    public <U extends @Nullable Object, V extends @Nullable Object>
            CompletableFuture<V> thenCombine(
                    CompletionStage<? extends U> other,
                    BiFunction<? super T, ? super U, ? extends V> combine) {
        return super.thenCombine(inScope(other), combine);
    }
}
