package io.flaredb.it.durability;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.it.fault.SyncWatch;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.NodeSpec;
import io.flaredb.it.process.ReplicaInspector;
import io.flaredb.it.process.ReplicatedCluster;
import io.flaredb.testlog.PortAllocator;
import java.io.IOException;
import java.io.InputStream;
import java.net.URI;
import java.net.URLConnection;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests a cluster in which one server's disk stalls: its syncs neither complete nor fail. */
@Tag("full")
class DiskStallIT {
    private static final int SERVERS = 3;
    private static final Bytes KEY = Bytes.utf8("k");

    @TempDir Path directory;

    private final List<String> httpAddresses =
            Stream.generate(PortAllocator::address).limit(SERVERS).toList();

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
            await("the stalled store to report the stall")
                    .atMost(FlareProcess.DEADLINE)
                    .until(() ->
                            storeGauge(stalled, "flaredb_raft_log_busy_seconds") > 3
                                    && storeGauge(stalled, "flaredb_raft_leaders") == 0);

            Files.delete(stallFile(stalled));
            ReplicaInspector.awaitConsistent(cluster, db, SERVERS);
            assertThat(db.raw().get(KEY)).contains(Bytes.utf8("after failover"));
        }
    }

    /** Fails if the scrape waits for the disk. */
    private double storeGauge(int server, String name) throws IOException {
        URLConnection connection =
                URI.create("http://" + httpAddresses.get(server) + "/metrics")
                        .toURL()
                        .openConnection();
        connection.setReadTimeout((int) FlareProcess.DEADLINE.toMillis());
        try (InputStream body = connection.getInputStream()) {
            return new String(body.readAllBytes(), StandardCharsets.UTF_8)
                    .lines()
                    .filter(line -> line.startsWith(name + "{component=\"store\"}"))
                    .mapToDouble(line -> Double.parseDouble(line.split(" ")[1]))
                    .findFirst()
                    .orElseThrow();
        }
    }

    private Path stallFile(int server) {
        return directory.resolve("stall-" + server);
    }

    private NodeSpec spec(SyncWatch watch, int server) {
        SyncWatch serverWatch = watch.loggingTo(directory.resolve("syncs-" + server));
        return NodeSpec.local(directory.resolve("server-" + server))
                .with(serverWatch.environmentStallingWhile(stallFile(server)))
                .with(Map.of("FLAREDB_HTTP_ADDR", httpAddresses.get(server)));
    }
}
