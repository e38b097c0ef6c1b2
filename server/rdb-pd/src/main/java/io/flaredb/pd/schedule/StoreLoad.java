package io.flaredb.pd.schedule;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;

/** The load that a store will have when all issued and planned steps have finished. */
final class StoreLoad {
    static final Comparator<StoreLoad> LEAST_LOADED_FIRST =
            Comparator.comparing(StoreLoad::diskLevel)
                    .thenComparingLong(load -> load.weight)
                    .thenComparingLong(StoreLoad::id);

    final StoreView store;
    final List<RegionPlacement> followed = new ArrayList<>();
    final List<RegionPlacement> led = new ArrayList<>();
    long weight; // the sum of the weights of its replicas
    long sizeBytes;
    long hotRate; // the requests per second to the hot regions that it leads

    int leaders;
    int replicaSteps;
    int transfers;

    StoreLoad(StoreView store) {
        this.store = store;
    }

    DiskUsage.Level diskLevel() {
        return store.disk().level();
    }

    long id() {
        return store.id();
    }

    /** Tests whether balancing may give the store replicas and leaders. */
    boolean isBalanceTarget() {
        return store.canReceive() && !store.flapping();
    }
}
