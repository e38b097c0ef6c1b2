package io.flaredb.client.internal.recipe;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.internal.blocking.FutureWaiter;
import io.flaredb.client.internal.operation.OperationRunner;
import io.flaredb.client.recipe.AsyncDistributedLock;
import io.flaredb.client.recipe.AsyncElection;
import io.flaredb.client.recipe.AsyncRecipes;
import io.flaredb.client.recipe.DistributedLock;
import io.flaredb.client.recipe.ElectedLeader;
import io.flaredb.client.recipe.Election;
import io.flaredb.client.recipe.ElectionListener;
import io.flaredb.client.recipe.FlareDbLock;
import io.flaredb.client.recipe.HeldLock;
import io.flaredb.client.recipe.Leadership;
import io.flaredb.client.recipe.PrefixCache;
import io.flaredb.client.recipe.Recipes;
import io.flaredb.client.recipe.Registration;
import io.flaredb.client.watch.AsyncWatches;
import io.flaredb.client.watch.Watch;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.Executor;

/** Implements {@link Recipes} by waiting for the futures of {@link AsyncRecipes}. Thread-safe. */
public final class RecipeClient implements Recipes {
    private final LocalLockTable owners;
    private final AsyncRecipes direct;
    private final AsyncRecipes async;

    /**
     * Creates the client.
     *
     * @param watches serves caches and observers, and completes its futures directly
     * @param listenerThreads runs the listeners of caches
     * @param runner completes its futures directly
     */
    public RecipeClient(
            RecipeResources shared,
            AsyncWatches watches,
            Executor listenerThreads,
            OperationRunner runner,
            Duration timeout) {
        this.owners = shared.owners;
        this.direct =
                new AsyncRecipeClient(
                        shared, watches, listenerThreads, runner, timeout, Runnable::run);
        this.async =
                new AsyncRecipeClient(
                        shared, watches, listenerThreads, runner, timeout, shared.locks.executor);
    }

    @Override
    public FlareDbLock reentrantLock(String name, Duration ttl) {
        return new ThreadOwnedLock(name, lock(name, ttl), owners);
    }

    @Override
    public DistributedLock lock(Bytes name, Duration ttl) {
        AsyncDistributedLock lock = direct.lock(name, ttl);
        return new DistributedLock() {
            @Override
            public HeldLock acquire() throws InterruptedException {
                return FutureWaiter.interruptibly(lock::acquire);
            }

            @Override
            public Optional<HeldLock> tryAcquire(Duration timeout) throws InterruptedException {
                return FutureWaiter.interruptibly(() -> lock.tryAcquire(timeout));
            }

            @Override
            public AsyncDistributedLock async() {
                return async.lock(name, ttl);
            }
        };
    }

    @Override
    public Election election(Bytes name, Duration ttl) {
        AsyncElection election = direct.election(name, ttl);
        return new Election() {
            @Override
            public Leadership campaign(Bytes value) throws InterruptedException {
                return FutureWaiter.interruptibly(() -> election.campaign(value));
            }

            @Override
            public Optional<Leadership> tryCampaign(Bytes value, Duration timeout)
                    throws InterruptedException {
                return FutureWaiter.interruptibly(() -> election.tryCampaign(value, timeout));
            }

            @Override
            public Optional<ElectedLeader> leader() {
                return FutureWaiter.read(election.leader());
            }

            @Override
            public Watch observe(ElectionListener listener) {
                return FutureWaiter.resource(election.observe(listener), Watch::close);
            }

            @Override
            public AsyncElection async() {
                return async.election(name, ttl);
            }
        };
    }

    @Override
    public Registration register(Bytes key, Bytes value, Duration ttl) {
        return FutureWaiter.resource(direct.register(key, value, ttl), Registration::closeAsync);
    }

    @Override
    public PrefixCache cache(Bytes prefix, long maxBytes) {
        return FutureWaiter.resource(direct.cache(prefix, maxBytes), PrefixCache::close);
    }

    @Override
    public AsyncRecipes async() {
        return async;
    }
}
