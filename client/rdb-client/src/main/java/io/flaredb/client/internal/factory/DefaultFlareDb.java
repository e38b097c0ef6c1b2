package io.flaredb.client.internal.factory;

import io.flaredb.bytes.KeyRange;
import io.flaredb.client.CasKv;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.RawKv;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.admin.Cluster;
import io.flaredb.client.auth.Auth;
import io.flaredb.client.backup.Backups;
import io.flaredb.client.internal.administration.AuthClient;
import io.flaredb.client.internal.administration.ClusterAdmin;
import io.flaredb.client.internal.backups.BackupClient;
import io.flaredb.client.internal.blocking.BlockingCasClient;
import io.flaredb.client.internal.blocking.BlockingLeaseClient;
import io.flaredb.client.internal.blocking.BlockingRawClient;
import io.flaredb.client.internal.blocking.BlockingTransaction;
import io.flaredb.client.internal.blocking.BlockingTsoClient;
import io.flaredb.client.internal.blocking.BlockingWatchClient;
import io.flaredb.client.internal.operation.AsyncCasClient;
import io.flaredb.client.internal.operation.AsyncLeaseClient;
import io.flaredb.client.internal.operation.AsyncRawClient;
import io.flaredb.client.internal.operation.AsyncTsoClient;
import io.flaredb.client.internal.operation.AsyncWatchClient;
import io.flaredb.client.internal.operation.OperationRunner;
import io.flaredb.client.internal.operation.PerKeyUpdateQueue;
import io.flaredb.client.internal.recipe.RecipeClient;
import io.flaredb.client.internal.remote.RemoteBackend;
import io.flaredb.client.internal.retry.RetryLoop;
import io.flaredb.client.internal.snapshot.SnapshotClient;
import io.flaredb.client.internal.spi.Backend;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.client.internal.transaction.TransactionRunner;
import io.flaredb.client.internal.transport.ClientIdentity;
import io.flaredb.client.internal.transport.ClientThreads;
import io.flaredb.client.lease.Leases;
import io.flaredb.client.recipe.Recipes;
import io.flaredb.client.snapshot.Snapshot;
import io.flaredb.client.transaction.AsyncTransaction;
import io.flaredb.client.transaction.Committed;
import io.flaredb.client.transaction.Transaction;
import io.flaredb.client.tso.Tso;
import io.flaredb.client.watch.Watches;
import io.flaredb.net.connect.GrpcRuntime;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Timer;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Executor;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/** Implements {@link FlareDb} on top of a remote or embedded {@link Backend}. Thread-safe. */
public final class DefaultFlareDb implements FlareDb {
    private final ClientResources shared;
    private final FlareDbOptions options;
    private final boolean isView;
    private final RawKv raw;
    private final CasKv cas;
    private final TransactionRunner transactions;
    private final TransactionRunner asyncTransactions;
    private final Executor executor;
    private final Watches watches;
    private final Leases leases;
    private final RecipeClient recipes;
    private final Tso tso;
    private final SnapshotClient snapshots;
    private final Cluster cluster;
    private final Auth auth;
    private final Backups backups;
    private final ExtensionClient extensions;

    /** Creates a client of the cluster that has these comma-separated endpoints. */
    public static FlareDb connect(String endpoints, FlareDbOptions requested) {
        return connect(endpoints, requested, Deadline::after);
    }

    /** Like the other overload, but lets a test create the deadline of each operation. */
    public static FlareDb connect(
            String endpoints, FlareDbOptions requested, Function<Duration, Deadline> deadlines) {
        FlareDbOptions options = GuardedMetrics.install(requested);
        String problem = GrpcRuntime.findProblem();
        if (problem != null) {
            throw new RequestRejectedException(problem);
        }
        ClientThreads threads =
                ClientThreads.shared(options.executor(), options.credentials(), options.token());
        try {
            return open(
                    "flaredb-client-timer",
                    threads::newTimer,
                    timer ->
                            new RemoteBackend(
                                    endpoints,
                                    options.endpointsOnly(),
                                    new ClientIdentity(options.credentials(), options.token()),
                                    options.metrics(),
                                    threads,
                                    timer),
                    options,
                    deadlines);
        } catch (RuntimeException | Error e) {
            threads.close();
            throw e;
        }
    }

    /** Creates a timer and opens a backend that uses it. The result owns both. */
    static FlareDb open(
            String timerThreadName,
            Function<String, Timer> timers,
            Function<Timer, Backend> backend,
            FlareDbOptions options,
            Function<Duration, Deadline> deadlines) {
        Timer timer = timers.apply(timerThreadName);
        try {
            return new DefaultFlareDb(
                    new ClientResources(
                            backend.apply(timer),
                            timer,
                            timers.apply("flaredb-lease-timer"),
                            options,
                            deadlines),
                    options,
                    /* isView= */ false);
        } catch (RuntimeException | Error e) {
            timer.close();
            throw e;
        }
    }

    /** Creates only objects without state, so a view can serve a single call. */
    private DefaultFlareDb(ClientResources shared, FlareDbOptions options, boolean isView) {
        this.shared = shared;
        this.options = options;
        this.isView = isView;
        this.executor = options.executor();
        Backend backend = shared.backend;
        RetryLoop retry = shared.retry;
        PerKeyUpdateQueue updates = shared.updates;
        OperationRunner direct = OperationRunner.direct(options, shared.lifecycle);
        OperationRunner dispatching = direct.dispatching();
        KvSender kv = backend.kv();
        KvSender coordinationKv = backend.coordinationKv();
        Function<KvSender, RawKv> rawOver =
                sender ->
                        new BlockingRawClient(
                                new AsyncRawClient(sender.forBlockingCallers(), direct),
                                new AsyncRawClient(sender, dispatching),
                                executor,
                                null);
        this.raw =
                new BlockingRawClient(
                        new AsyncRawClient(kv.forBlockingCallers(), direct),
                        new AsyncRawClient(kv, dispatching),
                        executor,
                        rawOver.apply(kv.stale()));
        Function<KvSender, CasKv> casOver =
                sender ->
                        new BlockingCasClient(
                                new AsyncCasClient(
                                        sender.forBlockingCallers(),
                                        kv,
                                        direct,
                                        retry,
                                        updates,
                                        executor),
                                new AsyncCasClient(
                                        sender, kv, dispatching, retry, updates, executor),
                                executor,
                                null);
        this.cas =
                new BlockingCasClient(
                        new AsyncCasClient(
                                kv.forBlockingCallers(), kv, direct, retry, updates, executor),
                        new AsyncCasClient(kv, kv, dispatching, retry, updates, executor),
                        executor,
                        casOver.apply(kv.stale()));
        this.transactions =
                new TransactionRunner(
                        backend,
                        new AsyncCasClient(
                                kv.forBlockingCallers(), kv, direct, retry, updates, executor),
                        direct,
                        retry,
                        shared.conflicts,
                        Runnable::run);
        this.asyncTransactions =
                new TransactionRunner(
                        backend,
                        new AsyncCasClient(kv, kv, direct, retry, updates, executor),
                        dispatching,
                        retry,
                        shared.conflicts,
                        executor);
        var directWatches = new AsyncWatchClient(shared.watchManager, direct);
        this.watches =
                new BlockingWatchClient(
                        directWatches, new AsyncWatchClient(shared.watchManager, dispatching));
        this.leases =
                new BlockingLeaseClient(
                        new AsyncLeaseClient(coordinationKv, direct, shared.renewer),
                        new AsyncLeaseClient(
                                coordinationKv,
                                direct.dispatchingOn(shared.leaseExecutor),
                                shared.renewer),
                        executor);
        this.recipes = new RecipeClient(shared.recipes, directWatches, direct, options.timeout());
        this.tso =
                new BlockingTsoClient(
                        new AsyncTsoClient(backend, direct),
                        new AsyncTsoClient(backend, dispatching));
        this.snapshots = new SnapshotClient(kv, direct, dispatching, casOver, rawOver);
        this.backups = new BackupClient(backend, direct, this::snapshot);
        this.extensions = new ExtensionClient(backend, direct);
        this.auth = new AuthClient(backend.auth(), direct);
        this.cluster = new ClusterAdmin(backend, direct);
    }

    ExtensionClient extensions() {
        return extensions;
    }

    @Override
    public FlareDb withTimeout(Duration timeout) {
        return new DefaultFlareDb(shared, options.withTimeout(timeout), /* isView= */ true);
    }

    @Override
    public RawKv raw() {
        return raw;
    }

    @Override
    public CasKv cas() {
        return cas;
    }

    @Override
    public <T extends @Nullable Object> Committed<T> transaction(Function<Transaction, T> body) {
        return BlockingTransaction.run(transactions, body, executor);
    }

    @Override
    public <T extends @Nullable Object> CompletableFuture<Committed<T>> transactionAsync(
            Function<AsyncTransaction, ? extends CompletionStage<T>> body) {
        return asyncTransactions.run(body, executor);
    }

    @Override
    public Watches watches() {
        return watches;
    }

    @Override
    public Leases leases() {
        return leases;
    }

    @Override
    public Snapshot snapshot(KeyRange range, Duration lifetime) {
        return snapshots.open(range, lifetime);
    }

    @Override
    public CompletableFuture<Snapshot> snapshotAsync(KeyRange range, Duration lifetime) {
        return snapshots.openAsync(range, lifetime);
    }

    @Override
    public Recipes recipes() {
        return recipes;
    }

    @Override
    public Tso tso() {
        return tso;
    }

    @Override
    public Cluster cluster() {
        return cluster;
    }

    @Override
    public Backups backups() {
        return backups;
    }

    @Override
    public Auth auth() {
        return auth;
    }

    @Override
    public void close() {
        if (!isView) {
            shared.close();
        }
    }
}
