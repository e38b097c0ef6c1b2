package io.flaredb.it.simulation;

import io.flaredb.it.simulation.cas.CasClients;
import io.flaredb.it.simulation.cluster.SimulatedClient;
import io.flaredb.it.simulation.cluster.SimulatedCluster;
import java.util.concurrent.CompletableFuture;

/**
 * Attaches keys to leases of all regions. Checks that a lease never ends early, ends eventually,
 * and takes exactly its keys with it.
 */
final class SimulatedLeases extends SimulatedWorkload {
    private final CasClients clients;

    SimulatedLeases(SimulatedCluster cluster) {
        super(cluster, "leases");
        this.clients = new CasClients(cluster, LETTERS, "leased", true);
    }

    @Override
    CompletableFuture<?> runOperation(SimulatedClient client) {
        return clients.runOperations(client);
    }

    @Override
    CompletableFuture<?> read(SimulatedClient client, String key) {
        return get(client, key);
    }

    @Override
    CompletableFuture<?> finish(SimulatedClient client) {
        return clients.awaitExpiry(client);
    }

    @Override
    void check() {}
}
