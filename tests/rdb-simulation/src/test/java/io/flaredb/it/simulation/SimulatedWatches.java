package io.flaredb.it.simulation;

import io.flaredb.it.simulation.cas.CasClients;
import io.flaredb.it.simulation.cas.WatchClients;
import io.flaredb.it.simulation.cluster.SimulatedClient;
import io.flaredb.it.simulation.cluster.SimulatedCluster;
import java.util.concurrent.CompletableFuture;

/**
 * Watches keys that clients write, delete and let expire. Checks that a watch delivers every change
 * once and in order, or announces a resync.
 */
final class SimulatedWatches extends SimulatedWorkload {
    private final CasClients writers;
    private final WatchClients watchers;

    SimulatedWatches(SimulatedCluster cluster) {
        super(cluster, "watches");
        this.writers = new CasClients(cluster, LETTERS, "watched", false);
        this.watchers = new WatchClients(cluster, writers);
    }

    @Override
    CompletableFuture<?> runOperation(SimulatedClient client) {
        watchers.changeWatches(client);
        return writers.runOperations(client);
    }

    @Override
    CompletableFuture<?> read(SimulatedClient client, String key) {
        return get(client, key);
    }

    @Override
    CompletableFuture<?> finish(SimulatedClient client) {
        return watchers.awaitDelivery(client);
    }

    @Override
    void check() {
        watchers.check();
    }
}
