package io.flaredb.client.internal.factory;

import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.internal.concurrent.CallbackPool;
import io.flaredb.client.internal.consistency.ConsistentReader;
import io.flaredb.client.internal.consistency.SnapshotBatcher;
import io.flaredb.client.internal.keepalive.LeaseRenewer;
import io.flaredb.client.internal.operation.AsyncCasClient;
import io.flaredb.client.internal.operation.AsyncLeaseClient;
import io.flaredb.client.internal.operation.AsyncWatchClient;
import io.flaredb.client.internal.operation.KeepAliveSender;
import io.flaredb.client.internal.operation.OperationRunner;
import io.flaredb.client.internal.operation.PerKeyUpdateQueue;
import io.flaredb.client.internal.recipe.RecipeResources;
import io.flaredb.client.internal.retry.RetryLoop;
import io.flaredb.client.internal.spi.Backend;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.client.internal.transaction.ConflictQueue;
import io.flaredb.client.internal.watcher.WatchManager;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Timer;
import io.flaredb.proto.kv.RegionContext;
import java.time.Duration;
import java.util.concurrent.Executor;
import java.util.function.Function;
import java.util.function.Supplier;

/** The connections, threads and queues that a client shares with its views. Thread-safe. */
final class ClientResources implements AutoCloseable {
    private static final int LEASE_LOSS_THREADS = 32;
    private static final int LEASE_COMPLETION_THREADS = 8;
    private static final int MAX_LOCK_OPERATIONS = 1 << 20;

    final Backend backend;
    final RetryLoop retry;
    final OperationRunner.Lifecycle lifecycle;
    final PerKeyUpdateQueue updates;
    final ConflictQueue conflicts;
    final ConsistentReader consistentReader;
    final WatchManager watchManager;
    final Executor leaseExecutor;
    final LeaseRenewer renewer;
    final RecipeResources recipes;

    private final Timer timer;

    /**
     * Serves leases and locks. The other timer can run the application's code, such as a token
     * supplier.
     */
    private final Timer leaseTimer;

    /** Has separate permits, so that an application at its in-flight limit keeps its locks. */
    private final OperationRunner.Lifecycle lockLifecycle;

    private final CallbackPool leaseLossCallbacks;
    private final CallbackPool leaseCompletions;
    private final WatchManager lockWatchManager;

    ClientResources(
            Backend backend,
            Timer timer,
            Timer leaseTimer,
            FlareDbOptions options,
            Function<Duration, Deadline> deadlines) {
        this.backend = backend;
        this.timer = timer;
        this.leaseTimer = leaseTimer;
        this.retry = new RetryLoop(timer);
        this.lifecycle = new OperationRunner.Lifecycle(options, deadlines);
        this.updates = new PerKeyUpdateQueue(timer);
        this.conflicts = new ConflictQueue(timer);
        this.consistentReader =
                new ConsistentReader(
                        backend.kv(),
                        RegionContext.getDefaultInstance(),
                        new SnapshotBatcher(timer),
                        retry,
                        options.metrics());
        this.watchManager = WatchManager.forBlockingListeners(backend, timer, options.metrics());
        this.leaseLossCallbacks =
                new CallbackPool(
                        "flaredb-lease-lost", LEASE_LOSS_THREADS, Duration.ZERO, leaseTimer);
        this.leaseCompletions =
                new CallbackPool(
                        "flaredb-lease-result",
                        LEASE_COMPLETION_THREADS,
                        Duration.ZERO,
                        leaseTimer);
        this.leaseExecutor = leaseCompletions.relayTo(options.executor());
        KvSender kv = backend.coordinationKv();
        Supplier<Duration> coordinationTimeout =
                () -> backend.coordinationTimeout(options.timeout());
        this.renewer =
                new LeaseRenewer(
                        new KeepAliveSender(backend.renewalKv(), options, coordinationTimeout),
                        leaseTimer::after,
                        System::nanoTime,
                        leaseLossCallbacks,
                        leaseExecutor,
                        options.metrics());
        this.lockLifecycle =
                new OperationRunner.Lifecycle(options.withMaxInFlight(MAX_LOCK_OPERATIONS));
        this.lockWatchManager = WatchManager.forLocks(backend, leaseTimer, options.metrics());
        OperationRunner forLocks =
                OperationRunner.direct(options, lockLifecycle).withTimeout(coordinationTimeout);
        this.recipes =
                new RecipeResources(
                        new AsyncCasClient(kv, kv, forLocks, retry, updates, options.executor()),
                        new AsyncLeaseClient(kv, forLocks, renewer),
                        new AsyncWatchClient(lockWatchManager, forLocks),
                        leaseTimer,
                        options.executor());
    }

    @Override
    public void close() {
        recipes.close();
        lifecycle.close();
        lockLifecycle.close();
        lockWatchManager.close();
        watchManager.close();
        renewer.close();
        leaseLossCallbacks.close();
        leaseCompletions.close();
        retry.close();
        backend.close();
        leaseTimer.close();
        timer.close();
    }
}
