package io.flaredb.it.simulation.cluster;

import io.flaredb.bytes.Bytes;
import io.flaredb.it.simulation.raft.SimulatedGroup;
import io.flaredb.it.simulation.raft.SimulatedHost;
import io.flaredb.it.simulation.world.SimulatedNetwork;
import io.flaredb.it.simulation.world.SimulatedProcess;
import io.flaredb.it.simulation.world.World;
import io.flaredb.server.InitialRegions;
import io.flaredb.server.StoreNode;
import io.flaredb.server.control.Procedure;
import io.flaredb.server.region.RegionPeer;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeoutException;
import java.util.function.BiConsumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/** The stores, the placement driver and the network of one run. Store IDs start at 1. */
public final class SimulatedCluster implements AutoCloseable {
    public final World world;
    public final SimulatedNetwork network;
    public final SimulatedPd pd;
    public final List<SimulatedStore> stores = new ArrayList<>();

    final SimulatedHost.Shared raft;
    final InitialRegions initialRegions;
    final long bytesPerKey;
    BiConsumer<SimulatedStore, Procedure.Transition> onTransition = (unused, unused2) -> {};

    /**
     * Starts a cluster whose regions are on three stores.
     *
     * @param bytesPerKey the size that the schedulers see for each key
     */
    public SimulatedCluster(World world, int storeCount, List<Bytes> splitKeys, long bytesPerKey) {
        this.initialRegions = new InitialRegions(3, splitKeys);
        this.world = world;
        this.bytesPerKey = bytesPerKey;
        this.network = new SimulatedNetwork(world);
        this.pd = new SimulatedPd(world);
        this.raft =
                new SimulatedHost.Shared(
                        network,
                        new HashMap<>(),
                        new HashMap<>(),
                        world.between(40, 2_000),
                        new ApplyChecker(world));
        for (int id = 1; id <= storeCount; id++) {
            stores.add(new SimulatedStore(this, id));
        }
    }

    public void observe(BiConsumer<SimulatedStore, Procedure.Transition> observer) {
        onTransition = onTransition.andThen(observer);
    }

    public SimulatedStore store(long id) {
        return stores.get((int) id - 1);
    }

    public SimulatedStore storeOf(RegionPeer replica) {
        return store(replica.self().getStoreId());
    }

    public List<RegionPeer> replicas() {
        return stores.stream().flatMap(store -> store.replicas().stream()).toList();
    }

    /** Returns the replicas that consider themselves leaders, in key order. */
    public List<RegionPeer> leaders() {
        return replicas().stream()
                .filter(RegionPeer::isLeader)
                .sorted(Comparator.comparing(leader -> leader.range().startInclusive()))
                .toList();
    }

    /** Returns the group of a replica that has started. */
    public static Optional<SimulatedGroup<?>> groupOf(RegionPeer replica) {
        return replica.query(group -> Optional.of((SimulatedGroup<?>) group), Optional.empty());
    }

    <T extends @Nullable Object> CompletableFuture<T> call(
            SimulatedProcess from,
            long storeId,
            long timeoutNanos,
            Function<StoreNode, CompletableFuture<T>> handler) {
        SimulatedStore store = store(storeId);
        return network.call(
                from,
                store.process(),
                timeoutNanos,
                () ->
                        store.isUp()
                                ? handler.apply(store.node())
                                : CompletableFuture.failedFuture(
                                        new TimeoutException("the store is starting")));
    }

    @Override
    public void close() {
        stores.forEach(store -> store.node().engine().close());
    }
}
