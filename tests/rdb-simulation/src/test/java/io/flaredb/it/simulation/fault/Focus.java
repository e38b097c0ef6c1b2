package io.flaredb.it.simulation.fault;

import io.flaredb.bytes.KeyRange;
import io.flaredb.it.simulation.cluster.SimulatedCluster;
import io.flaredb.it.simulation.cluster.SimulatedStore;
import io.flaredb.it.simulation.world.Cause;
import io.flaredb.it.simulation.world.World;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.RegionId;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The stores and the region at which most faults and commands of an episode aim. Deep bugs need
 * several events on one replica, which independent choices would rarely produce.
 *
 * @param range the keys of the region at the start of the episode
 * @param members the stores that had a replica of the region then
 */
record Focus(
        SimulatedCluster cluster,
        List<SimulatedStore> stores,
        @Nullable RegionId region,
        KeyRange range,
        List<SimulatedStore> members) {
    private static final double HIT_PROBABILITY = 0.8;

    /** Returns a focus on no particular store or region. */
    static Focus none(SimulatedCluster cluster) {
        return new Focus(cluster, cluster.stores, null, KeyRange.ALL, List.of());
    }

    /**
     * Returns a focus on the region for which a store works, or else on any of its regions. It has
     * that store or another member, and sometimes a second one.
     */
    static Focus around(SimulatedCluster cluster, SimulatedStore store, @Nullable Cause cause) {
        World world = cluster.world;
        RegionId region =
                cause != null
                        ? cause.region()
                        : none(cluster)
                                .pickReplica(store.replicas())
                                .map(RegionPeer::id)
                                .orElse(null);
        List<SimulatedStore> members = new ArrayList<>(List.of(store));
        cluster.replicas().stream()
                .filter(each -> each.id().equals(region))
                .map(cluster::storeOf)
                .forEach(members::add);
        SimulatedStore first = world.chance(0.6) ? store : world.pick(members);
        List<SimulatedStore> others =
                members.stream().filter(each -> each != first).distinct().toList();
        boolean toleratesTwo = others.size() >= 4;
        SimulatedStore second =
                !others.isEmpty() && world.chance(toleratesTwo ? 0.75 : 0.15)
                        ? world.pick(others)
                        : first;
        KeyRange range =
                cluster.replicas().stream()
                        .filter(each -> each.id().equals(region))
                        .max(Comparator.comparingLong(RegionPeer::epochVersion))
                        .map(RegionPeer::range)
                        .orElse(KeyRange.ALL);
        return new Focus(
                cluster, Stream.of(first, second).distinct().toList(), region, range, members);
    }

    Optional<RegionPeer> leader() {
        return cluster.latestLeaders().stream()
                .filter(each -> each.id().equals(region))
                .findFirst();
    }

    private boolean hits() {
        return cluster.world.chance(HIT_PROBABILITY);
    }

    SimulatedStore pickStore() {
        return cluster.world.pick(hits() ? stores : cluster.stores);
    }

    /** Returns one of some replicas, usually that of the region. */
    Optional<RegionPeer> pickReplica(List<RegionPeer> replicas) {
        if (replicas.isEmpty()) {
            return Optional.empty();
        }
        return replicas.stream()
                .filter(each -> each.id().equals(region) && hits())
                .findFirst()
                .or(() -> Optional.of(cluster.world.pick(replicas)));
    }

    @Override
    public String toString() {
        return stores.stream().map(each -> each.process().host()).toList()
                + (region == null ? "" : " and region " + region);
    }
}
