package io.flaredb.client.factory;

import io.flaredb.client.CasKv;
import io.flaredb.client.Cluster;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.RawKv;
import io.flaredb.client.Tso;
import io.flaredb.client.blocking.BlockingCasClient;
import io.flaredb.client.blocking.BlockingClusterClient;
import io.flaredb.client.blocking.BlockingRawClient;
import io.flaredb.client.blocking.BlockingTsoClient;
import io.flaredb.client.concurrent.Timer;
import io.flaredb.client.operation.AsyncCasClient;
import io.flaredb.client.operation.AsyncClusterClient;
import io.flaredb.client.operation.AsyncRawClient;
import io.flaredb.client.operation.AsyncTsoClient;
import io.flaredb.client.operation.OperationRunner;
import io.flaredb.client.operation.PerKeyUpdateQueue;
import io.flaredb.client.remote.RemoteBackend;
import io.flaredb.client.spi.Backend;
import java.util.concurrent.Executor;
import java.util.function.Function;

/** The API over whichever backend there is. */
public final class DefaultFlareDb implements FlareDb {
    private final Backend backend;
    private final Timer timer;
    private final OperationRunner.Lifecycle lifecycle;
    private final RawKv raw;
    private final CasKv cas;
    private final Tso tso;
    private final Cluster cluster;

    /** Creates a client of the cluster whose placement driver has this address. */
    public static FlareDb connect(String pdAddress, FlareDbOptions options) {
        return open(
                "flaredb-client-timer",
                timer -> new RemoteBackend(pdAddress, options.credentials(), timer),
                options);
    }

    /**
     * @param threadName of the timer that the backend gets
     */
    static FlareDb open(
            String threadName, Function<Timer, Backend> backend, FlareDbOptions options) {
        Timer timer = new Timer(threadName);
        try {
            return new DefaultFlareDb(backend.apply(timer), timer, options);
        } catch (RuntimeException | Error e) {
            timer.close();
            throw e;
        }
    }

    /**
     * @param timer closed with this, after the backend
     */
    private DefaultFlareDb(Backend backend, Timer timer, FlareDbOptions options) {
        this.backend = backend;
        this.timer = timer;
        this.lifecycle = new OperationRunner.Lifecycle(options);
        Backend waiting = backend.forWaitingCallers();
        OperationRunner direct = OperationRunner.direct(options, lifecycle);
        OperationRunner handingOver = OperationRunner.dispatching(options, lifecycle);
        Executor executor = options.executor();
        this.raw =
                new BlockingRawClient(
                        new AsyncRawClient(waiting, direct),
                        new AsyncRawClient(backend, handingOver),
                        executor,
                        new BlockingRawClient(
                                new AsyncRawClient(waiting.stale(), direct),
                                new AsyncRawClient(backend.stale(), handingOver),
                                executor,
                                null));
        PerKeyUpdateQueue updates = new PerKeyUpdateQueue(timer);
        this.cas =
                new BlockingCasClient(
                        new AsyncCasClient(waiting, direct, updates, executor),
                        new AsyncCasClient(backend, handingOver, updates, executor),
                        executor,
                        new BlockingCasClient(
                                new AsyncCasClient(waiting.stale(), direct, updates, executor),
                                new AsyncCasClient(backend.stale(), handingOver, updates, executor),
                                executor,
                                null));
        this.tso =
                new BlockingTsoClient(
                        new AsyncTsoClient(waiting, direct),
                        new AsyncTsoClient(backend, handingOver));
        this.cluster =
                new BlockingClusterClient(
                        new AsyncClusterClient(waiting, direct),
                        new AsyncClusterClient(backend, handingOver));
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
    public Tso tso() {
        return tso;
    }

    @Override
    public Cluster cluster() {
        return cluster;
    }

    @Override
    public void close() {
        lifecycle.close();
        backend.close();
        timer.close();
    }
}
