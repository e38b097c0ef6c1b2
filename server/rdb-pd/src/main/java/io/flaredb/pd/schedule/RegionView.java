package io.flaredb.pd.schedule;

import java.util.List;
import java.util.Set;

/**
 * A region as the schedulers see it. A store has at most one replica of a region, so store IDs
 * identify the replicas.
 *
 * @param stores the stores that have a replica
 * @param leader the leader's store, or 0 if no leader has reported recently
 * @param unresponsive the stores whose replica does not respond to the leader
 * @param mayJoinLeft whether the region may be merged into the preceding one if both are small
 */
public record RegionView(
        long id,
        List<Long> stores,
        long leader,
        Set<Long> unresponsive,
        RegionLoad load,
        boolean mayJoinLeft) {
    public RegionView {
        stores = List.copyOf(stores);
        unresponsive = Set.copyOf(unresponsive);
    }
}
