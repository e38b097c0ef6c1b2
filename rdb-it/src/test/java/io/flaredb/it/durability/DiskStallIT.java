package io.flaredb.it.durability;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.it.cluster.ReplicaInspector;
import io.flaredb.it.cluster.ReplicatedCluster;
import io.flaredb.it.fault.SyncWatch;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.NodeSpec;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests a cluster in which one server's disk stalls: its syncs neither complete nor fail. */
@Tag("full")
class DiskStallIT {
    private static final int SERVERS = 3;
    private static final Bytes KEY = Bytes.utf8("k");

    @TempDir Path directory;

    @Test
    void leaderWithStalledDiskIsReplacedAndCatchesUpAfterwards() throws Exception {
        SyncWatch watch = SyncWatch.compile(directory);
        try (ReplicatedCluster cluster =
                new ReplicatedCluster(
                        directory,
                        NodeSpec.local(directory.resolve("pd")),
                        IntStream.range(0, SERVERS)
                                .mapToObj(server -> spec(watch, server))
                                .toList())) {
            FlareDb db = cluster.client(Duration.ofSeconds(20));
            db.raw().put(KEY, Bytes.utf8("before"));
            int stalled = 1;
            db.cluster() // the initial leader may be about to transfer leadership
                    .transferLeader(
                            ReplicaInspector.regionOf(db, KEY).id(), cluster.storeId(stalled));
            await("the PD to report the new leader")
                    .atMost(FlareProcess.DEADLINE)
                    .until(() -> ReplicaInspector.leader(cluster, db, KEY) == stalled);

            Files.createFile(stallFile(stalled));
            await("a new leader in " + cluster)
                    .atMost(FlareProcess.DEADLINE)
                    .until(() -> {
                        db.raw().put(KEY, Bytes.utf8("during stall")); // two replicas are a quorum
                        return ReplicaInspector.leader(cluster, db, KEY) != stalled;
                    });
            db.raw().put(KEY, Bytes.utf8("after failover"));

            Files.delete(stallFile(stalled));
            ReplicaInspector.awaitConsistent(cluster, db, SERVERS);
            assertThat(db.raw().get(KEY)).contains(Bytes.utf8("after failover"));
        }
    }

    private Path stallFile(int server) {
        return directory.resolve("stall-" + server);
    }

    private NodeSpec spec(SyncWatch watch, int server) {
        SyncWatch serverWatch = watch.loggingTo(directory.resolve("syncs-" + server));
        return NodeSpec.local(directory.resolve("server-" + server))
                .with(serverWatch.environmentStallingWhile(stallFile(server)));
    }
}
