package io.flaredb.client.internal.transaction;

import io.flaredb.client.internal.operation.RetriedFunction;
import io.flaredb.net.flow.Futures;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Executor;
import java.util.function.BiFunction;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * A stage of a transaction's body. The stages that follow {@code thenCompose} or {@code
 * thenCombine} still run as a part of the body if another thread triggers them, for example with
 * the response to an HTTP call. Thread-safe.
 */
final class BodyFuture<T extends @Nullable Object> extends CompletableFuture<T> {
    private final RetriedFunction body;
    private final Executor executor;

    private BodyFuture(RetriedFunction body, Executor executor) {
        this.executor = executor;
        this.body = body;
    }

    /** Returns a stage of a body that completes like the given one, on an executor. */
    static <T extends @Nullable Object> CompletableFuture<T> of(
            RetriedFunction body, Executor executor, CompletionStage<T> stage) {
        return Futures.relay(stage, body.continuingOn(executor), new BodyFuture<>(body, executor));
    }

    /** A direct relay would overflow the stack when a loop of nested stages unwinds. */
    private <U extends @Nullable Object> CompletionStage<U> inBody(CompletionStage<U> stage) {
        return stage instanceof BodyFuture<U> own && own.body == body
                ? stage
                : of(body, executor, stage);
    }

    @Override
    public <U extends @Nullable Object> CompletableFuture<U> newIncompleteFuture() {
        return new BodyFuture<>(body, executor);
    }

    @Override
    public Executor defaultExecutor() {
        return body.continuingOn(super.defaultExecutor());
    }

    @Override
    public <U extends @Nullable Object> CompletableFuture<U> thenCompose(
            Function<? super T, ? extends CompletionStage<U>> next) {
        return super.thenCompose(value -> inBody(next.apply(value)));
    }

    @Override
    public <U extends @Nullable Object> CompletableFuture<U> thenComposeAsync(
            Function<? super T, ? extends CompletionStage<U>> next) {
        return super.thenComposeAsync(value -> inBody(next.apply(value)));
    }

    @Override
    public <U extends @Nullable Object, V extends @Nullable Object>
            CompletableFuture<V> thenCombine(
                    CompletionStage<? extends U> other,
                    BiFunction<? super T, ? super U, ? extends V> combine) {
        return super.thenCombine(inBody(other), combine);
    }
}
