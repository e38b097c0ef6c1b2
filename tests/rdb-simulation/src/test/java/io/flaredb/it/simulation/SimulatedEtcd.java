package io.flaredb.it.simulation;

import com.google.protobuf.ByteString;
import io.flaredb.it.simulation.cluster.SimulatedClient;
import io.flaredb.it.simulation.cluster.SimulatedCluster;
import io.flaredb.it.simulation.etcd.EtcdClients;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;

/** Uses an etcd key space. Its keys are in one region, whatever their first letters are. */
final class SimulatedEtcd extends SimulatedWorkload {
    private final EtcdClients etcd;

    SimulatedEtcd(SimulatedCluster cluster) {
        super(cluster, "etcd");
        List<ByteString> keys =
                IntStream.range(
                                0,
                                (int)
                                        (world.chance(0.15)
                                                ? world.between(110, 200)
                                                : world.between(2, 25)))
                        .mapToObj(i -> chooseKey(Integer.toString(i)))
                        .sorted()
                        .map(SimulatedWorkload::utf8)
                        .toList();
        etcd = new EtcdClients(cluster, keys);
    }

    /** Watches and snapshots need at least one client that writes. */
    @Override
    void start(int clients) {
        super.start(clients + 1);
        etcd.start();
    }

    @Override
    CompletableFuture<?> runOperation(SimulatedClient client) {
        return etcd.sendRequests();
    }

    @Override
    void stop() {
        super.stop();
        etcd.stop();
    }

    @Override
    List<String> pending() {
        return etcd.pending();
    }

    @Override
    long progress() {
        return etcd.sweptRevision();
    }

    @Override
    CompletableFuture<?> read(SimulatedClient client, String key) {
        return etcd.readFinally(utf8(key));
    }

    @Override
    void check() {
        etcd.check();
    }
}
