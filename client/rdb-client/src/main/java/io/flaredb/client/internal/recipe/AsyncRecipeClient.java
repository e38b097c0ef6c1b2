package io.flaredb.client.internal.recipe;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.ExpiryLimits;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.internal.concurrent.ApplicationCode;
import io.flaredb.client.internal.operation.ArgumentValidator;
import io.flaredb.client.internal.operation.OperationRunner;
import io.flaredb.client.internal.spi.ExpiryMapper;
import io.flaredb.client.recipe.AsyncDistributedLock;
import io.flaredb.client.recipe.AsyncElection;
import io.flaredb.client.recipe.AsyncRecipes;
import io.flaredb.client.recipe.ElectedLeader;
import io.flaredb.client.recipe.ElectionListener;
import io.flaredb.client.recipe.HeldLock;
import io.flaredb.client.recipe.Leadership;
import io.flaredb.client.recipe.PrefixCache;
import io.flaredb.client.recipe.Registration;
import io.flaredb.client.watch.AsyncWatches;
import io.flaredb.client.watch.Watch;
import io.flaredb.client.watch.WatchOptions;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import java.time.Duration;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/** Implements {@link AsyncRecipes} for both remote and embedded backends. Thread-safe. */
final class AsyncRecipeClient implements AsyncRecipes {
    private final RecipeResources shared;
    private final AsyncWatches watches;
    private final Executor listenerThreads;
    private final OperationRunner runner;
    private final Duration requestTimeout;
    private final Executor completionExecutor;

    AsyncRecipeClient(
            RecipeResources shared,
            AsyncWatches watches,
            Executor listenerThreads,
            OperationRunner runner,
            Duration requestTimeout,
            Executor completionExecutor) {
        this.shared = shared;
        this.watches = watches;
        this.listenerThreads = listenerThreads;
        this.runner = runner;
        this.requestTimeout = requestTimeout;
        this.completionExecutor = completionExecutor;
    }

    @Override
    public AsyncDistributedLock lock(Bytes name, Duration ttl) {
        LockKeys keys = new LockKeys(name);
        checkTtl(ttl);
        return new AsyncDistributedLock() {
            @Override
            public CompletableFuture<HeldLock> acquire() {
                return request(keys, ttl, null, LockRequest.NO_TIMEOUT, Optional::get);
            }

            @Override
            public CompletableFuture<Optional<HeldLock>> tryAcquire(Duration timeout) {
                return request(keys, ttl, null, toNanos(timeout), held -> held.map(hold -> hold));
            }
        };
    }

    @Override
    public AsyncElection election(Bytes name, Duration ttl) {
        LockKeys keys = new LockKeys(name);
        checkTtl(ttl);
        return new AsyncElection() {
            @Override
            public CompletableFuture<Leadership> campaign(Bytes value) {
                return request(
                        keys,
                        ttl,
                        Objects.requireNonNull(value, "value"),
                        LockRequest.NO_TIMEOUT,
                        Optional::get);
            }

            @Override
            public CompletableFuture<Optional<Leadership>> tryCampaign(
                    Bytes value, Duration timeout) {
                return request(
                        keys,
                        ttl,
                        Objects.requireNonNull(value, "value"),
                        toNanos(timeout),
                        held -> held.map(hold -> hold));
            }

            @Override
            public CompletableFuture<Optional<ElectedLeader>> leader() {
                var holder =
                        runner.start("cas_get", deadline -> shared.locks.cas.read(name, deadline));
                return ApplicationCode.continuation()
                        .completeOn(
                                completionExecutor, holder.thenApply(ElectionObserver::toLeader));
            }

            @Override
            public CompletableFuture<Watch> observe(ElectionListener listener) {
                Objects.requireNonNull(listener, "listener");
                return deliver(
                        watches.watch(
                                name,
                                WatchOptions.DEFAULT.withInitialState(),
                                new ElectionObserver(name, listener)),
                        watch -> watch,
                        Watch::close);
            }
        };
    }

    @Override
    public CompletableFuture<Registration> register(Bytes key, Bytes value, Duration ttl) {
        Objects.requireNonNull(key, "key");
        Objects.requireNonNull(value, "value");
        Objects.requireNonNull(ttl, "ttl");
        return deliver(
                new KeyRegistration(
                                shared.registrations,
                                key,
                                value,
                                ttl,
                                Deadline.after(requestTimeout))
                        .start(),
                registration -> registration,
                Registration::closeAsync);
    }

    @Override
    public CompletableFuture<PrefixCache> cache(Bytes prefix, long maxBytes) {
        if (maxBytes <= 0) {
            return CompletableFuture.failedFuture(
                    new InvalidRequestException(
                            "the cache's limit is " + maxBytes + " bytes; it must be positive"));
        }
        return deliver(
                new WatchedCache(prefix, maxBytes, runner, shared.timer, listenerThreads)
                        .load(watches, requestTimeout),
                cache -> cache,
                PrefixCache::close);
    }

    private <T> CompletableFuture<T> request(
            LockKeys keys,
            Duration ttl,
            @Nullable Bytes published,
            long timeoutNanos,
            Function<Optional<LockHold>, T> mapper) {
        String problem = published == null ? null : SizeLimits.valueProblem(published.size());
        if (problem != null) {
            return CompletableFuture.failedFuture(new InvalidRequestException(problem));
        }
        LockRequest request =
                new LockRequest(
                        shared.locks,
                        keys,
                        ttl,
                        published,
                        timeoutNanos,
                        requestTimeout,
                        LockRequest.OnOutage.REJOIN);
        CompletableFuture<T> result =
                deliver(request.start(), mapper, held -> held.ifPresent(LockHold::release));
        result.whenComplete((value, error) -> request.cancel());
        return result;
    }

    /**
     * Passes a result to the caller on the completion executor.
     *
     * @param dispose frees the result if the caller has cancelled or completed the future
     */
    private <A, T> CompletableFuture<T> deliver(
            CompletableFuture<A> source, Function<A, T> mapper, Consumer<A> dispose) {
        ApplicationCode stages = ApplicationCode.continuation();
        CompletableFuture<T> result = stages.newFuture(completionExecutor);
        source.whenComplete((value, error) ->
                Futures.dispatch(
                        stages.on(completionExecutor),
                        () -> {
                            if (error != null) {
                                result.completeExceptionally(Futures.unwrap(error));
                            } else if (result.isDone() || !result.complete(mapper.apply(value))) {
                                dispose.accept(value);
                            }
                        }));
        return result;
    }

    private static void checkTtl(Duration ttl) {
        ArgumentValidator.rejectIfInvalid(ExpiryLimits.leaseTtlProblem(ExpiryMapper.toMillis(ttl)));
    }

    /** Saturates, so that a very long timeout means no timeout. */
    private static long toNanos(Duration timeout) {
        return TimeUnit.NANOSECONDS.convert(timeout);
    }
}
