package io.flaredb.it.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.ReplicaInspector;
import io.flaredb.it.process.ReplicatedCluster;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Queue;
import java.util.Random;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Semaphore;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Tests that a server catches up from a snapshot when the log entries that it missed have been
 * compacted.
 */
@Tag("full")
class SnapshotCatchUpIT {
    private static final int WRITES = Integer.getInteger("flaredb.it.missedWrites", 10_000);

    /**
     * Enough for two compactions. The log is compacted every 64 MiB, up to the previous snapshot.
     */
    private static final long MISSED_BYTES = 160L << 20;

    private static final int SERVERS = 3;
    private static final int IN_FLIGHT = 128;

    /** Allows for all in-flight writes to fail during several leader changes. */
    private static final int MAX_FAILURES = 4 * IN_FLIGHT;

    private static final Bytes KEY = Bytes.utf8("k");

    @TempDir Path directory;

    @Test
    void laggingAndWipedServersCatchUpFromSnapshots() throws Exception {
        try (ReplicatedCluster cluster = new ReplicatedCluster(directory, SERVERS)) {
            FlareDb db = cluster.client(Duration.ofSeconds(20));
            db.raw().put(KEY, KEY);
            db.cas().put(KEY, 0, KEY);
            int down = (ReplicaInspector.leader(cluster, db, KEY) + 1) % SERVERS;
            cluster.kill(down);
            write(cluster, db, (int) Math.max(100, MISSED_BYTES / WRITES));
            db.raw().delete(KEY);
            db.cas().put(KEY, 1, Bytes.utf8("changed meanwhile"));

            cluster.start(down);

            ReplicaInspector.awaitConsistent(cluster, db, SERVERS);
            assertInstalled(cluster, down);

            int wiped = (ReplicaInspector.leader(cluster, db, KEY) + 1) % SERVERS;
            long oldStoreId = cluster.storeId(wiped);
            cluster.kill(wiped);
            cluster.wipe(wiped);
            db.raw().put(KEY, Bytes.utf8("written while two were left"));

            cluster.start(wiped);

            await("replacement of the wiped store in " + cluster)
                    .atMost(FlareProcess.DEADLINE)
                    .untilAsserted(() ->
                            assertThat(ReplicaInspector.regionOf(db, KEY).peerStoreIds())
                                    .contains(cluster.storeId(wiped))
                                    .doesNotContain(oldStoreId));
            ReplicaInspector.awaitConsistent(cluster, db, SERVERS);
            assertInstalled(cluster, wiped);
            db.cluster()
                    .transferLeader(
                            ReplicaInspector.regionOf(db, KEY).id(), cluster.storeId(wiped));
            assertThat(db.raw().get(KEY)).contains(Bytes.utf8("written while two were left"));
        }
    }

    private static void assertInstalled(ReplicatedCluster cluster, int server) {
        assertThat(cluster.log(server)).contains("installed from");
    }

    /**
     * Writes incompressible values. Failed writes are retried at the end, because leadership may
     * change on a loaded machine.
     */
    private static void write(ReplicatedCluster cluster, FlareDb db, int valueBytes)
            throws InterruptedException {
        Random random = new Random(1);
        Semaphore window = new Semaphore(IN_FLIGHT);
        Queue<Bytes> failedKeys = new ConcurrentLinkedQueue<>();
        for (int i = 0; i < WRITES; i++) {
            byte[] value = new byte[valueBytes];
            random.nextBytes(value);
            Bytes key = Bytes.utf8("missed/" + i);
            window.acquire();
            if (failedKeys.size() > MAX_FAILURES) { // fail fast; each failure takes a full timeout
                throw new AssertionError("too many writes failed: " + cluster);
            }
            db.raw()
                    .async()
                    .put(key, Bytes.wrap(value))
                    .whenComplete((done, failure) -> {
                        if (failure != null) {
                            failedKeys.add(key);
                        }
                        window.release();
                    });
        }
        window.acquire(IN_FLIGHT);
        failedKeys.forEach(key -> db.raw().put(key, key));
    }
}
