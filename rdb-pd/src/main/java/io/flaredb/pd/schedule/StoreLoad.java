package io.flaredb.pd.schedule;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;

/** The load that a store will have when all issued and planned steps have finished. */
final class StoreLoad {
    static final Comparator<StoreLoad> FEWEST_REPLICAS_FIRST =
            Comparator.<StoreLoad>comparingInt(load -> load.replicas)
                    .thenComparingLong(StoreLoad::id);

    final StoreView store;
    final List<RegionPlacement> followed = new ArrayList<>();
    final List<RegionPlacement> led = new ArrayList<>();
    int replicas;
    int leaders;
    int replicaSteps;
    int transfers;

    StoreLoad(StoreView store) {
        this.store = store;
    }

    long id() {
        return store.id();
    }

    /** Tests whether balancing may give the store replicas and leaders. */
    boolean isBalanceTarget() {
        return store.canReceive() && !store.flapping();
    }
}
