package io.flaredb.it.torture.nemesis;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.RawKv;
import io.flaredb.client.admin.Cluster;
import io.flaredb.client.admin.CompactionResult;
import io.flaredb.it.torture.cluster.Machine;
import io.flaredb.it.torture.cluster.TortureCluster;
import io.flaredb.it.torture.workload.KeyPool;
import java.util.List;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.random.RandomGenerator;

/**
 * Stops a server, writes, and compacts the logs of the others, so that it must catch up from
 * snapshots. Sometimes the server's data is wiped, and it returns as a new store.
 *
 * <p>Writing until the logs are compacted automatically would take minutes on a busy machine.
 */
final class SnapshotFault implements Fault {
    @Override
    public Injection inject(TortureCluster cluster, RandomGenerator random) throws Exception {
        boolean wiped = random.nextInt(3) == 0;
        List<Machine> victims = Victims.one(cluster, random);
        if (!cluster.corruptServer().stream().allMatch(victims::contains)) {
            wiped = false; // the corrupt server may need a wipe too; see CorruptionFault
        }
        victims.forEach(victim -> victim.node().kill());
        long compacted = compactWhileWriting(cluster);
        if (wiped) {
            victims.forEach(Machine::wipe);
        }
        String text =
                "%s %s and misses the log compaction of %d stores"
                        .formatted(
                                Victims.names(victims),
                                wiped ? "loses its data" : "is down",
                                compacted);
        return new Injection(text, !victims.isEmpty() && (wiped || compacted > 0));
    }

    /** Returns the number of compacted stores. The client's timeout bounds the duration. */
    private static long compactWhileWriting(TortureCluster cluster) {
        Cluster admin = cluster.maintenance().cluster();
        List<Future<CompactionResult>> compactions;
        try (ExecutorService threads = Executors.newCachedThreadPool()) {
            compactions =
                    cluster.servers().stream()
                            .filter(Machine::isRunning)
                            .map(server -> server.node().storeId())
                            .map(store -> threads.submit(() -> admin.compactStore(store)))
                            .toList();
            // A store compacts a log in several rounds, each of which needs a new entry.
            for (int region = 0; region < cluster.regions(); region++) {
                Bytes key = Bytes.utf8(KeyPool.keyOf(region, "missed"));
                threads.execute(() -> writeUntilDone(cluster.operator().raw(), key, compactions));
            }
        }
        return compactions.stream().filter(each -> each.state() == Future.State.SUCCESS).count();
    }

    private static void writeUntilDone(RawKv raw, Bytes key, List<? extends Future<?>> tasks) {
        try {
            for (int i = 0; !tasks.stream().allMatch(Future::isDone); i++) {
                raw.put(key, Bytes.utf8("value " + i));
            }
        } catch (FlareDbException e) {
            // A concurrent fault blocks the region.
        }
    }
}
