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
import io.flaredb.client.internal.administration.AdminCalls;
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
import io.flaredb.client.internal.recipe.RecipeClient;
import io.flaredb.client.internal.remote.RemoteBackend;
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
    private final OperationRunner direct;
    private final RawKv raw;
    private final CasKv cas;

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
    public static FlareDb open(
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
                            timers.apply(ClientThreads.LEASE_TIMER),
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
        this.direct = OperationRunner.direct(options, shared.lifecycle);
        KvSender kv = shared.backend.kv();
        this.raw = rawOver(kv, rawOver(kv.stale(), null));
        this.cas = casOver(kv, casOver(kv.stale(), null));
    }

    private RawKv rawOver(KvSender kv, @Nullable RawKv stale) {
        return new BlockingRawClient(
                new AsyncRawClient(kv.forBlockingCallers(), direct),
                new AsyncRawClient(kv, direct.dispatching()),
                options.executor(),
                stale);
    }

    private CasKv casOver(KvSender kv, @Nullable CasKv stale) {
        AsyncCasClient blocking = asyncCas(kv.forBlockingCallers(), direct);
        AsyncCasClient async = asyncCas(kv, direct.dispatching());
        if (stale != null) { // otherwise this is the stale view
            blocking = blocking.withConsistentReads(shared.consistentReader);
            async = async.withConsistentReads(shared.consistentReader);
        }
        return new BlockingCasClient(blocking, async, options.executor(), stale);
    }

    private AsyncCasClient asyncCas(KvSender kv, OperationRunner runner) {
        return new AsyncCasClient(
                kv, shared.backend.kv(), runner, shared.retry, shared.updates, options.executor());
    }

    private TransactionRunner transactions(
            KvSender reads, OperationRunner runner, Executor readExecutor) {
        return new TransactionRunner(
                shared.backend,
                asyncCas(reads, direct),
                runner,
                shared.retry,
                shared.conflicts,
                readExecutor);
    }

    private SnapshotClient snapshots() {
        return new SnapshotClient(shared.backend.kv(), direct, this::asyncCas);
    }

    ExtensionClient extensions() {
        return new ExtensionClient(shared.backend, direct);
    }

    private AdminCalls adminCalls() {
        return new AdminCalls(shared.backend, direct);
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
        KvSender reads = shared.backend.kv().forBlockingCallers();
        return BlockingTransaction.run(
                transactions(reads, direct, Runnable::run), body, options.executor());
    }

    @Override
    public <T extends @Nullable Object> CompletableFuture<Committed<T>> transactionAsync(
            Function<AsyncTransaction, ? extends CompletionStage<T>> body) {
        return transactions(shared.backend.kv(), direct.dispatching(), options.executor())
                .run(body, options.executor());
    }

    @Override
    public Watches watches() {
        return new BlockingWatchClient(
                new AsyncWatchClient(shared.watchManager, direct),
                new AsyncWatchClient(shared.watchManager, direct.dispatching()));
    }

    @Override
    public Leases leases() {
        KvSender kv = shared.backend.coordinationKv();
        return new BlockingLeaseClient(
                new AsyncLeaseClient(kv, direct, shared.renewer),
                new AsyncLeaseClient(
                        kv, direct.dispatchingOn(shared.leaseExecutor), shared.renewer),
                options.executor());
    }

    @Override
    public Snapshot snapshot(KeyRange range, Duration lifetime) {
        return snapshots().open(range, lifetime);
    }

    @Override
    public CompletableFuture<Snapshot> snapshotAsync(KeyRange range, Duration lifetime) {
        return snapshots().openAsync(range, lifetime);
    }

    @Override
    public Recipes recipes() {
        var watches = new AsyncWatchClient(shared.watchManager, direct);
        return new RecipeClient(
                shared.recipes,
                watches,
                shared.watchManager.listenerThreads(),
                direct,
                options.timeout());
    }

    @Override
    public Tso tso() {
        return new BlockingTsoClient(
                new AsyncTsoClient(shared.backend, direct),
                new AsyncTsoClient(shared.backend, direct.dispatching()));
    }

    @Override
    public Cluster cluster() {
        return new ClusterAdmin(adminCalls());
    }

    @Override
    public Backups backups() {
        return new BackupClient(shared.backend, direct, this::snapshot);
    }

    @Override
    public Auth auth() {
        return new AuthClient(adminCalls());
    }

    @Override
    public void close() {
        if (!isView) {
            shared.close();
        }
    }
}
