package io.flaredb.it.simulation.cluster;

import static io.flaredb.it.simulation.world.World.MILLISECOND;
import static io.flaredb.it.simulation.world.World.SECOND;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.internal.spi.Backend;
import io.flaredb.client.internal.spi.RegionRef;
import io.flaredb.client.internal.spi.WatchTransport;
import io.flaredb.client.internal.spi.WatchTransport.RegionStream;
import io.flaredb.client.internal.watcher.WatchConsumer;
import io.flaredb.client.internal.watcher.WatchManager;
import io.flaredb.client.metrics.ClientMetrics;
import io.flaredb.client.watch.WatchOptions;
import io.flaredb.it.simulation.world.SimulatedProcess;
import io.flaredb.it.simulation.world.SimulatedThread;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Timer;
import io.flaredb.proto.kv.WatchRegionRequest;
import java.lang.reflect.Proxy;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ScheduledFuture;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Function;

/** Runs the watchers of the Java client on simulated streams, threads and timers. */
public final class SimulatedWatchers implements WatchTransport {
    /** The failure of a stream that is connected, but has no response in time. */
    public static final String SILENCE = "the stream is silent";

    private final SimulatedCluster cluster;
    private final SimulatedProcess process;
    private final SimulatedClient client;
    private final WatchManager manager;

    SimulatedWatchers(SimulatedCluster cluster, SimulatedProcess process, SimulatedClient client) {
        this.cluster = cluster;
        this.process = process;
        this.client = client;
        this.manager =
                new WatchManager(
                        newBackend(),
                        this,
                        newTimer(),
                        ClientMetrics.NONE,
                        process.newPool("watch", 1, 1),
                        null);
    }

    WatchConsumer.Source newWatcher(KeyRange range, WatchOptions options, WatchConsumer consumer) {
        return manager.newWatcher(manager.transport(), range, options, consumer);
    }

    /** A watcher uses only two of the backend's methods. */
    private Backend newBackend() {
        return (Backend)
                Proxy.newProxyInstance(
                        Backend.class.getClassLoader(),
                        new Class<?>[] {Backend.class},
                        (_, method, _) ->
                                switch (method.getName()) {
                                    case "kv" -> new SimulatedSender(client);
                                    case "clusterId" -> CompletableFuture.completedFuture(1L);
                                    default ->
                                            throw new UnsupportedOperationException(
                                                    method.getName());
                                });
    }

    /**
     * The timer only delays reconnections. Their jitter is not seeded, so the seed replaces them.
     */
    private Timer newTimer() {
        SimulatedThread thread = process.newSerialExecutor("watch-timer");
        return new Timer(
                new ScheduledThreadPoolExecutor(0) {
                    @Override
                    public ScheduledFuture<?> schedule(Runnable task, long delay, TimeUnit unit) {
                        return thread.schedule(
                                task,
                                cluster.world.between(MILLISECOND, SECOND),
                                TimeUnit.NANOSECONDS);
                    }
                });
    }

    @Override
    public CompletableFuture<RegionStream> open(
            Bytes key, Function<RegionRef, WatchRegionRequest> request, Deadline deadline) {
        return client.retryInRegion(
                key,
                deadline,
                route -> {
                    RegionRef region = RegionRef.of(route.region());
                    return SimulatedWatchStream.open(
                                    cluster,
                                    process,
                                    cluster.store(route.storeId()),
                                    region,
                                    request.apply(region),
                                    error -> client.onFailure(route, error))
                            .whenComplete((_, failure) -> {
                                if (failure != null) {
                                    client.onFailure(route, new TimeoutException("no stream"));
                                }
                            });
                });
    }
}
