package io.flaredb.it.simulation.cluster;

import io.flaredb.it.simulation.raft.RaftSettings;
import io.flaredb.it.simulation.raft.SimulatedGroup;
import io.flaredb.it.simulation.raft.SimulatedHost;
import io.flaredb.it.simulation.world.SimulatedNetwork;
import io.flaredb.it.simulation.world.SimulatedProcess;
import io.flaredb.it.simulation.world.World;
import io.flaredb.kv.extension.ExtensionExecutors;
import io.flaredb.proto.meta.Region;
import io.flaredb.server.InitialRegions;
import io.flaredb.server.StoreNode;
import io.flaredb.server.control.Transition;
import io.flaredb.server.region.RegionDescriptors;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.server.watch.WatchLimits;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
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

    public final SilentDamage damage = new SilentDamage(this);
    Duration checkPeriod;
    final SimulatedHost.Shared raft;
    final InitialRegions initialRegions;
    final long bytesPerKey;
    final DecisionChecker decisions;
    final WatchLimits watchLimits;
    double routeEvictionProbability;
    long transitions;
    BiConsumer<SimulatedStore, Transition> onTransition = (_, _) -> {};

    /**
     * Starts a cluster.
     *
     * @param bytesPerKey the size that the schedulers see for each key
     */
    public SimulatedCluster(
            World world,
            int storeCount,
            InitialRegions initialRegions,
            long bytesPerKey,
            RaftSettings settings) {
        this.initialRegions = initialRegions;
        this.world = world;
        this.bytesPerKey = bytesPerKey;
        this.watchLimits = chooseWatchLimits(world);
        this.checkPeriod = Duration.ofMillis(world.limit(1_000, 3_000, 30_000));
        this.decisions = new DecisionChecker(world);
        this.network = new SimulatedNetwork(world);
        world.trace("raft", settings.toString());
        this.pd = new SimulatedPd(world);
        this.raft = new SimulatedHost.Shared(network, settings, new ApplyChecker(world));

        for (int id = 1; id <= storeCount; id++) {
            stores.add(new SimulatedStore(this, id));
        }
    }

    /** Sets the period of the consistency checks for the stores that start later. */
    public void setCheckPeriod(Duration period) {
        checkPeriod = period;
    }

    private static WatchLimits chooseWatchLimits(World world) {
        WatchLimits normal = WatchLimits.DEFAULT;
        return new WatchLimits(
                world.limit(200, 200_000, normal.historyBytes()),
                world.chance(0.2)
                        ? Duration.ofMillis(world.between(500, 20_000))
                        : normal.historyAge(),
                normal.maxWatches(),
                world.limit(100, 100_000, 1 << 25),
                normal.progressInterval(),
                normal.stallTimeout());
    }

    /** Returns whether the stores keep all changes of the run. */
    public boolean keepsWatchHistory() {
        return watchLimits.historyBytes() == WatchLimits.DEFAULT.historyBytes()
                && watchLimits.historyAge().equals(WatchLimits.DEFAULT.historyAge());
    }

    public void observe(BiConsumer<SimulatedStore, Transition> observer) {
        onTransition = onTransition.andThen(observer);
    }

    /**
     * Sets how often a store has lost its routes when it needs one. Clients lose them less often.
     */
    public void setRouteEvictionProbability(double value) {
        routeEvictionProbability = value;
    }

    /** Returns the number of state transitions of all procedures so far. */
    public long transitions() {
        return transitions;
    }

    /** Returns the store whose current incarnation is a process, or null for a client or the PD. */
    public @Nullable SimulatedStore storeOf(SimulatedProcess process) {
        for (SimulatedStore store : stores) {
            if (store.process() == process) {
                return store;
            }
        }
        return null;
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

    /** Like {@link #leaders}, but without those that a leader with a higher term has replaced. */
    public List<RegionPeer> latestLeaders() {
        List<RegionPeer> all = leaders();
        return all.stream()
                .filter(leader ->
                        all.stream()
                                .noneMatch(other ->
                                        other.id().equals(leader.id())
                                                && other.state().term() > leader.state().term()))
                .toList();
    }

    /** Returns the group of a replica that has started. */
    public static Optional<SimulatedGroup<?>> groupOf(RegionPeer replica) {
        return replica.query(group -> Optional.of((SimulatedGroup<?>) group), Optional.empty());
    }

    <T extends @Nullable Object> CompletableFuture<T> call(
            String name,
            SimulatedProcess from,
            long storeId,
            long timeoutNanos,
            Function<StoreNode, CompletableFuture<T>> handler) {
        SimulatedStore store = store(storeId);
        return network.call(
                name,
                from,
                store.process(),
                timeoutNanos,
                () ->
                        store.isUp()
                                ? handler.apply(store.node())
                                : CompletableFuture.failedFuture(
                                        new TimeoutException("the store is starting")));
    }

    /** Traces the state of every replica, for the report of a failure. */
    public void traceReplicas() {
        replicas().stream()
                .map(each ->
                        "region %s on store%d: %s%s, merge phase %s; %s"
                                .formatted(
                                        each.id(),
                                        each.self().getStoreId(),
                                        describe(each.descriptor()),
                                        each.metadata().isMembershipAssumed() ? " (assumed)" : "",
                                        each.mergePhase(),
                                        groupOf(each).map(Object::toString).orElse("not started")))
                .sorted()
                .forEach(state -> world.trace("checker", state));
    }

    public static String describe(Region region) {
        return "[%s, %s) version %d, conf_version %d, peers %s"
                .formatted(
                        region.getStartKey().toStringUtf8(),
                        region.getEndKey().toStringUtf8(),
                        region.getEpoch().getVersion(),
                        region.getEpoch().getConfVersion(),
                        region.getPeersList().stream().map(RegionDescriptors::raftPeer).toList());
    }

    @Override
    public void close() {
        ExtensionExecutors.INTERCEPTOR.remove();
        stores.forEach(store -> store.node().engine().close());
    }
}
