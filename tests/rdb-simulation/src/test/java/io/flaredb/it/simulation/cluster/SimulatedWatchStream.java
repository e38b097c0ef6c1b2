package io.flaredb.it.simulation.cluster;

import static io.flaredb.it.simulation.world.World.MILLISECOND;
import static io.flaredb.it.simulation.world.World.SECOND;

import io.flaredb.client.internal.retry.RetryableException;
import io.flaredb.client.internal.spi.RegionRef;
import io.flaredb.client.internal.spi.ResponseQueue;
import io.flaredb.client.internal.spi.WatchTransport.RegionStream;
import io.flaredb.it.simulation.world.SimulatedProcess;
import io.flaredb.it.simulation.world.World;
import io.flaredb.proto.kv.WatchRegionRequest;
import io.flaredb.proto.kv.WatchRegionResponse;
import io.flaredb.rpc.auth.CallerIdentity;
import io.flaredb.server.region.RegionException;
import io.flaredb.server.request.RequestFailure;
import io.flaredb.server.watch.WatchSink;
import io.flaredb.server.watch.WatchStream;
import java.util.ArrayDeque;
import java.util.Objects;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * A {@code WatchRegion} call. Like a gRPC stream, it is ordered and has flow control, and a lost
 * message breaks it.
 */
final class SimulatedWatchStream implements RegionStream, WatchSink<WatchRegionResponse> {
    /** The Java client's timeout for a stream without responses. */
    private static final long MAX_SILENCE_NANOS = 6 * SECOND;

    private final SimulatedCluster cluster;
    private final World world;
    private final SimulatedProcess client;
    private final SimulatedProcess server;
    private final RegionRef region;
    private final Consumer<RegionException> onRegionError;
    private final long id;
    private final Queue<Runnable> inTransit = new ArrayDeque<>();
    private final ResponseQueue<WatchRegionResponse> received = new ResponseQueue<>();
    private long window;
    private boolean broken;
    private @Nullable WatchStream handle;
    private @Nullable WatchRegionResponse first;

    private SimulatedWatchStream(
            SimulatedCluster cluster,
            SimulatedProcess client,
            SimulatedProcess server,
            RegionRef region,
            Consumer<RegionException> onRegionError) {
        this.cluster = cluster;
        this.world = cluster.world;
        this.client = client;
        this.server = server;
        this.region = region;
        this.onRegionError = onRegionError;
        this.id = world.nextSequence();
        this.window = world.between(1, 8);
    }

    /** Completes with the first response, unless that is a region error. */
    static CompletableFuture<RegionStream> open(
            SimulatedCluster cluster,
            SimulatedProcess client,
            SimulatedStore store,
            RegionRef region,
            WatchRegionRequest request,
            Consumer<RegionException> onRegionError) {
        var stream =
                new SimulatedWatchStream(cluster, client, store.process(), region, onRegionError);
        stream.toServer(() -> {
            if (store.isUp()) {
                stream.handle =
                        store.node().watches().open(request, CallerIdentity.EMBEDDED, stream);
            } else {
                stream.reset();
            }
        });
        return stream.next()
                .whenComplete((response, failure) -> {
                    stream.first = response;
                    if (failure != null) {
                        stream.cancel();
                    }
                })
                .thenApply(_ -> stream);
    }

    private void toServer(Runnable message) {
        if (cluster.network.passes(client, server)) {
            server.execute(() -> {
                if (!broken) {
                    message.run();
                }
            });
        } else {
            disconnect();
        }
    }

    private void toClient(Runnable message) {
        if (!broken && cluster.network.passes(server, client)) {
            inTransit.add(message);
            client.execute(() -> inTransit.remove().run());
        } else {
            disconnect();
        }
    }

    /** Each side notices the broken connection after its own delay. */
    private void disconnect() {
        if (!broken) {
            broken = true;
            client.after(
                    world.between(MILLISECOND, MAX_SILENCE_NANOS),
                    () -> received.fail(new RetryableException("the connection is lost")));
            server.after(world.between(MILLISECOND, 10 * SECOND), this::cancelOnServer);
        }
    }

    private void cancelOnServer() {
        if (handle != null) {
            handle.cancel();
        }
    }

    @Override
    public RegionRef region() {
        return region;
    }

    @Override
    public WatchRegionResponse firstResponse() {
        return Objects.requireNonNull(first);
    }

    @Override
    public CompletableFuture<WatchRegionResponse> next() {
        CompletableFuture<WatchRegionResponse> next = received.next();
        client.after(
                MAX_SILENCE_NANOS,
                () -> {
                    if (!next.isDone()) {
                        received.fail(
                                new RetryableException(
                                        server.isAlive()
                                                ? SimulatedWatchers.SILENCE
                                                : "the connection is lost"));
                    }
                });
        return next.thenApply(this::onRead);
    }

    private WatchRegionResponse onRead(WatchRegionResponse response) {
        if (response.hasRegionError()) {
            onRegionError.accept(new RegionException(response.getRegionError()));
            throw new RetryableException(response.getRegionError().getKindCase().name());
        }
        toServer(() -> {
            window++;
            Objects.requireNonNull(handle).onReady();
        });
        return response;
    }

    @Override
    public void cancel() {
        received.fail(new RetryableException("the stream is cancelled"));
        server.execute(() -> {
            broken = true;
            cancelOnServer();
        });
    }

    @Override
    public boolean isReady() {
        return window > 0;
    }

    @Override
    public void send(WatchRegionResponse response) {
        window--;
        if (response.getEventsCount() > 0 || response.getHistoryLost()) {
            server.trace(
                    "region "
                            + region.regionId()
                            + " sends "
                            + response.getEventsCount()
                            + " events to stream "
                            + id
                            + (response.getHistoryLost()
                                    ? ": history lost"
                                    : " up to index " + response.getPosition().getLogIndex()));
        }
        toClient(() -> received.add(response));
    }

    @Override
    public void complete() {
        toClient(() -> received.fail(new RetryableException("the store has ended the stream")));
    }

    @Override
    public void fail(RequestFailure failure) {
        if (server.isAlive()) {
            world.fail("a watch of region " + region.regionId() + " failed: " + failure);
        }
    }

    @Override
    public void reset() {
        world.reached("watch stream reset");
        disconnect();
    }

    @Override
    public boolean equals(Object other) {
        return other instanceof SimulatedWatchStream stream && stream.id == id;
    }

    /** A watcher iterates over a hash set of its streams, in an order that must be repeatable. */
    @Override
    public int hashCode() {
        return Long.hashCode(id);
    }
}
