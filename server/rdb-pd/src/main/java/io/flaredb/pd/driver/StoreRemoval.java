package io.flaredb.pd.driver;

import io.flaredb.pd.PlacementDriverException;
import io.flaredb.pd.PlacementDriverException.FailedPrecondition;
import io.flaredb.pd.metadata.ClusterState;
import io.flaredb.pd.metadata.StoreRecord;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.pd.RegionRoute;
import java.util.function.LongPredicate;

/** Checks whether a store can be removed from the registry safely. */
final class StoreRemoval {
    private StoreRemoval() {}

    /**
     * Checks that the store is down and that no region depends on it.
     *
     * @param isDown tests whether a store has missed heartbeats for the entire timeout
     * @param isUp tests whether a store has sent a heartbeat recently
     * @param hasLeader tests whether a region's leader has sent a heartbeat recently
     * @throws PlacementDriverException.FailedPrecondition if the store cannot be removed; the
     *     message says what to do first
     */
    static void requireUnused(
            ClusterState state,
            long storeId,
            LongPredicate isDown,
            LongPredicate isUp,
            LongPredicate hasLeader) {
        String name = "store " + Long.toUnsignedString(storeId);
        // Report replicas first: they should be moved while the store is still running.
        Region hosted = state.regionsOn(storeId).findFirst().orElse(null);
        if (hosted != null) {
            throw new FailedPrecondition(
                    "%s holds a replica of %s: remove the replica first"
                            .formatted(name, RegionValidator.name(hosted)));
        }
        if (!isDown.test(storeId)) {
            throw new FailedPrecondition(
                    name
                            + " may still be running: stop it, and retry after"
                            + " it has missed heartbeats for 10 s while other"
                            + " stores are up");
        }
        for (StoreRecord store : state.stores().values()) {
            if (store.replacedBy() == storeId) {
                throw new FailedPrecondition(
                        "%s replaces store %s: remove the replaced store first"
                                .formatted(name, Long.toUnsignedString(store.id())));
            }
        }
        // A leaderless region may have added this store as a voter without having reported it. If
        // all stores of the region are down, keeping this store cannot help it.
        for (RegionRoute route : state.regions()) {
            Region region = route.getRegion();
            if (!hasLeader.test(region.getId())
                    && region.getPeersList().stream().anyMatch(p -> isUp.test(p.getStoreId()))) {
                throw new FailedPrecondition(
                        "%s may be needed by %s, whose leader has sent no heartbeat for 10 s: restore the region first"
                                .formatted(name, RegionValidator.name(region)));
            }
        }
    }
}
