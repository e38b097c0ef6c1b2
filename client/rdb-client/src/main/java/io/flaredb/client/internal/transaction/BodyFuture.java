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
 * A stage of a transaction's body. Its dependent stages still run as a part of the body if another
 * thread triggers them, for example with the response to an HTTP call. Thread-safe.
 */
final class BodyFuture<T extends @Nullable Object> extends CompletableFuture<T> {
    private final RetriedFunction body;

    private BodyFuture(RetriedFunction body) {
        this.body = body;
    }

    /** Returns a stage of a body that completes like the given one, on an executor. */
    static <T extends @Nullable Object> CompletableFuture<T> of(
            RetriedFunction body, Executor executor, CompletionStage<T> stage) {
        return Futures.relay(stage, body.continuingOn(executor), new BodyFuture<>(body));
    }

    @Override
    public <U extends @Nullable Object> CompletableFuture<U> newIncompleteFuture() {
        return new BodyFuture<>(body);
    }

    @Override
    public Executor defaultExecutor() {
        return body.continuingOn(super.defaultExecutor());
    }

    @Override
    public <U extends @Nullable Object> CompletableFuture<U> thenCompose(
            Function<? super T, ? extends CompletionStage<U>> next) {
        return super.thenCompose(value -> of(body, Runnable::run, next.apply(value)));
    }

    @Override
    public <U extends @Nullable Object> CompletableFuture<U> thenComposeAsync(
            Function<? super T, ? extends CompletionStage<U>> next) {
        return super.thenComposeAsync(value -> of(body, Runnable::run, next.apply(value)));
    }

    @Override
    public <U extends @Nullable Object, V extends @Nullable Object>
            CompletableFuture<V> thenCombine(
                    CompletionStage<? extends U> other,
                    BiFunction<? super T, ? super U, ? extends V> combine) {
        return super.thenCombine(of(body, Runnable::run, other), combine);
    }
}
