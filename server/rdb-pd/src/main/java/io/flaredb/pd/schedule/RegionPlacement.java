package io.flaredb.pd.schedule;

import io.flaredb.proto.pd.StoreState;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** A region during one planning round, with its store IDs resolved. */
final class RegionPlacement {
    final RegionView view;
    final List<StoreLoad> stores;

    /** The size, but at least a minimum, so that empty regions are spread too. */
    final long weight;

    boolean hasStep;

    /** Whether the region waits for a merge, so that balancing must not move its replicas. */
    boolean awaitsMerge;

    RegionPlacement(RegionView view, List<StoreLoad> stores, long minWeight) {
        this.weight = Math.max(minWeight, view.load().sizeBytes());
        this.view = view;
        this.stores = stores;
    }

    long id() {
        return view.id();
    }

    long sizeBytes() {
        return view.load().sizeBytes();
    }

    long hotRate() {
        return view.load().hotRate();
    }

    boolean isLedBy(StoreLoad store) {
        return view.leader() == store.id();
    }

    boolean isResponsive(StoreLoad store) {
        return store.store.isUp() && !view.unresponsive().contains(store.id());
    }

    int responsiveCount() {
        int count = 0;
        for (StoreLoad store : stores) {
            count += isResponsive(store) ? 1 : 0;
        }
        return count;
    }

    /** Tests whether the region has a leader, a responsive majority and no step yet. */
    boolean canTakeStep() {
        if (hasStep || responsiveCount() <= stores.size() / 2) {
            return false;
        }
        for (StoreLoad store : stores) {
            if (isLedBy(store)) {
                return isResponsive(store);
            }
        }
        return false;
    }

    /** Tests whether the region can take a step and all its replicas respond and may stay. */
    boolean isHealthy() {
        for (StoreLoad store : stores) {
            if (!isResponsive(store) || store.store.decommissioning()) {
                return false;
            }
        }
        return canTakeStep();
    }

    /**
     * Counts the replicas in a zone, other than the one on {@code except} and those that are about
     * to be replaced. Stores without a zone share none.
     */
    int replicasInZone(String zone, @Nullable StoreLoad except) {
        if (zone.isEmpty()) {
            return 0;
        }
        int count = 0;
        for (StoreLoad other : stores) {
            StoreView store = other.store;
            if (other != except && store.zone().equals(zone) && !mustLeave(store)) {
                count++;
            }
        }
        return count;
    }

    /** Counts the other replicas in the zone of the replica on {@code store}. */
    int zoneNeighbors(StoreLoad store) {
        return replicasInZone(store.store.zone(), store);
    }

    /** Tests whether the replicas on a store must be rebuilt elsewhere. */
    static boolean mustLeave(StoreView store) {
        return store.decommissioning()
                || store.liveness() == StoreState.STORE_STATE_DOWN
                || (store.successor() != 0 && !store.isUp());
    }
}
