package io.flaredb.it.torture.cluster;

import io.flaredb.client.FlareDb;
import io.flaredb.client.admin.RegionInfo;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/** Inspects the placement of replicas, and removes the replicas that faults have added. */
public final class ReplicaPlacement {
    /** A scheduler's move also adds a replica, but removes another within this time. */
    private static final Duration MOVE_TIME = Duration.ofSeconds(5);

    private final Map<Long, Long> surplusSinceNanos = new HashMap<>(); // by region ID
    private final FlareDb operator;
    private final List<Machine> servers;

    ReplicaPlacement(FlareDb operator, List<Machine> servers) {
        this.operator = operator;
        this.servers = servers;
    }

    /** Returns all regions in key order. */
    public List<RegionInfo> regions() {
        return operator.cluster().regions();
    }

    /** Returns the first running server that has no replica of the region. */
    public Optional<Machine> serverWithout(RegionInfo region) {
        return servers.stream()
                .filter(Machine::isStarted)
                .filter(server -> !region.peerStoreIds().contains(server.node().storeId()))
                .findFirst();
    }

    /** Returns whether a region has exactly this many replicas, all of them on running stores. */
    public boolean isComplete(RegionInfo region, int replicas) {
        return region.peerStoreIds().size() == replicas
                && region.peerStoreIds().stream().allMatch(this::isRunning);
    }

    private boolean isRunning(long storeId) {
        return servers.stream()
                .anyMatch(server -> server.isStarted() && server.node().storeId() == storeId);
    }

    /**
     * Removes one follower from each region that has too many replicas, all of them on running
     * stores. The schedulers keep such replicas, because an operator has added them. Every other
     * repair is left to the schedulers.
     */
    public void removeSurplus(int replicas) {
        long now = System.nanoTime();
        for (RegionInfo region : regions()) {
            List<Long> stores = region.peerStoreIds();
            if (stores.size() <= replicas || !stores.stream().allMatch(this::isRunning)) {
                surplusSinceNanos.remove(region.id());
            } else if (now - surplusSinceNanos.computeIfAbsent(region.id(), _ -> now)
                    > MOVE_TIME.toNanos()) {
                long leader = region.leaderStoreId().orElse(0);
                operator.cluster()
                        .removePeer(
                                region.id(),
                                stores.getLast() == leader ? stores.getFirst() : stores.getLast());
            }
        }
    }
}
