package io.flaredb.it.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.client.FlareDb;
import io.flaredb.it.load.Load;
import io.flaredb.it.process.ReplicaInspector;
import io.flaredb.it.process.ReplicatedCluster;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests recovery after all servers of a cluster are killed simultaneously under load. */
@Tag("full")
class FullClusterCrashIT {
    private static final int SERVERS = 3;
    private static final int ROUNDS = 2;
    private static final Duration OPERATION_TIMEOUT = Duration.ofSeconds(3);

    @TempDir Path directory;

    @Test
    void losesNoAcknowledgedWrite() throws Exception {
        try (ReplicatedCluster cluster =
                new ReplicatedCluster(directory, SERVERS, "--initial-regions=m")) {
            FlareDb first = cluster.client(OPERATION_TIMEOUT);
            Load load = new Load(List.of(first, cluster.client(OPERATION_TIMEOUT)), 7);
            try (load) {
                for (int round = 0; round < ROUNDS; round++) {
                    load.awaitWrites(1_000);
                    cluster.killAll();
                    load.pause();
                    cluster.startAll();
                    ReplicaInspector.awaitConsistent(cluster, first, SERVERS);
                    load.check(false);
                    load.resume();
                    assertThat(load.report().violations()).as(cluster.toString()).isEmpty();
                }
                load.awaitWrites(100);
            }
            assertThat(load.report().violations()).as(cluster.toString()).isEmpty();
            ReplicaInspector.awaitConsistent(cluster, first, SERVERS);
        }
    }
}
