package io.flaredb.it.torture.cluster;

import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.admin.RegionInfo;
import java.util.List;
import java.util.Optional;

/** Inspects and repairs the placement of replicas, as an operator would. */
public final class ReplicaPlacement {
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

    private boolean isRunning(long storeId) {
        return servers.stream()
                .anyMatch(server -> server.isStarted() && server.node().storeId() == storeId);
    }

    /**
     * Moves each region one step toward the given number of replicas, where that is possible now.
     */
    public void repair(int replicas) {
        for (RegionInfo region : regions()) {
            int peers = region.peerStoreIds().size();
            try {
                if (peers > replicas) {
                    operator.cluster().removePeer(region.id(), replicaToRemove(region));
                } else if (peers < replicas) {
                    serverWithout(region)
                            .ifPresent(server ->
                                    operator.cluster()
                                            .addPeer(region.id(), server.node().storeId()));
                }
            } catch (FlareDbException e) {
                // The caller retries.
            }
        }
    }

    /** Selects the replica to remove: one on a store that is gone, or else the last follower. */
    private long replicaToRemove(RegionInfo region) {
        List<Long> stores = region.peerStoreIds();
        return stores.stream()
                .filter(store -> !isRunning(store))
                .findFirst()
                .orElseGet(() ->
                        stores.reversed().stream()
                                .filter(store -> store != region.leaderStoreId().orElse(0))
                                .findFirst()
                                .orElseThrow());
    }
}
