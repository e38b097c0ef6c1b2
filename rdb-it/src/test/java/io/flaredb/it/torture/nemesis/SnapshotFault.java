package io.flaredb.it.torture.nemesis;

import io.flaredb.bytes.Bytes;
import io.flaredb.it.torture.cluster.Machine;
import io.flaredb.it.torture.cluster.TortureCluster;
import io.flaredb.it.torture.workload.KeyPool;
import java.util.List;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.random.RandomGenerator;

/**
 * Stops a server and writes until the others have compacted their logs, so that it must catch up
 * from snapshots. Sometimes the server's data is wiped, and it returns as a new store.
 */
final class SnapshotFault implements Fault {
    /** Low, because concurrent writes share a log entry and compaction counts entries. */
    private static final int IN_FLIGHT = 4;

    @Override
    public Injection inject(TortureCluster cluster, RandomGenerator random) throws Exception {
        boolean wiped = random.nextInt(3) == 0;
        List<Machine> victims = Victims.one(cluster, random);
        if (!cluster.corruptServer().stream().allMatch(victims::contains)) {
            wiped = false; // the corrupt server may need a wipe too; see CorruptionFault
        }
        victims.forEach(victim -> victim.node().kill());
        // Each compaction retains the entries since the previous one.
        int writes = 3 * TortureCluster.SNAPSHOT_COUNT;
        int missed = 0;
        for (int region = 0; region < cluster.regions(); region++) {
            missed += write(cluster, region, writes);
        }
        if (wiped) {
            victims.forEach(Machine::wipe);
        }
        String text =
                "%s %s and misses %d writes"
                        .formatted(
                                Victims.names(victims),
                                wiped ? "loses its data" : "is down",
                                missed);
        return new Injection(text, !victims.isEmpty() && (wiped || missed >= writes));
    }

    /**
     * Writes to one region and stops at the first failure. A failure means that a concurrent fault
     * blocks the region, and waiting for every write to time out would dominate the run.
     *
     * @return the number of acknowledged writes
     */
    private static int write(TortureCluster cluster, int region, int writes)
            throws InterruptedException {
        Semaphore window = new Semaphore(IN_FLIGHT);
        AtomicInteger acknowledged = new AtomicInteger();
        AtomicBoolean failed = new AtomicBoolean();
        for (int i = 0; i < writes && !failed.get(); i++) {
            window.acquire();
            cluster.operator()
                    .raw()
                    .async()
                    .put(
                            Bytes.utf8(KeyPool.keyOf(region, "missed" + i % 100)),
                            Bytes.utf8("value " + i))
                    .whenComplete((done, failure) -> {
                        if (failure == null) {
                            acknowledged.incrementAndGet();
                        } else {
                            failed.set(true);
                        }
                        window.release();
                    });
        }
        window.acquire(IN_FLIGHT);
        return acknowledged.get();
    }
}
