package io.flaredb.it.availability;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.it.load.Load;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.Node;
import io.flaredb.it.process.NodeCluster;
import io.flaredb.it.process.ReplicaInspector;
import io.flaredb.proto.pd.GetClusterInfoResponse;
import io.flaredb.testlog.TestSeed;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Isolated;

/**
 * Stops the nodes of a three-node cluster one at a time under load. No operation may fail at the
 * default timeout.
 *
 * <p>The test prints how long writes and timestamps were unavailable but does not assert on it,
 * because it depends on the machine. {@code -Dflaredb.it.nodeKills=20} sets the number of kills.
 */
@Isolated("CPU starvation would make operations time out")
@Tag("full")
class NodeFailoverIT {
    private static final int KILLS = Integer.getInteger("flaredb.it.nodeKills", 3);
    private static final long SEED = TestSeed.get();
    private static final int NODES = 3;

    /** One key in each region. */
    private static final List<Bytes> PROBES =
            List.of(Bytes.utf8("a-probe"), Bytes.utf8("m-probe"), Bytes.utf8("z-probe"));

    private NodeCluster cluster;
    private FlareDb db;

    @BeforeEach
    void start(@TempDir Path directory) {
        log("seed=" + SEED);
        cluster = new NodeCluster(directory, NODES).init("--initial-regions=d,s");
        db = cluster.client();
        awaitRedundancy();
    }

    @AfterEach
    void stop() {
        cluster.close();
    }

    @Test
    void failsNoOperationWhenAnyNodeIsKilled() throws InterruptedException {
        List<Long> writeGaps = new ArrayList<>();
        List<Long> timestampGaps = new ArrayList<>();
        List<Long> leaderTimestampGaps = new ArrayList<>();
        try (Load load = new Load(List.of(cluster.client(), cluster.client()), SEED)) {
            for (int round = 0; round < KILLS; round++) {
                load.awaitWrites(200);
                CompletableFuture.allOf(writeToAllRegions(), db.tso().async().next()).join();
                // The leader moves only when it is killed, so killing each node in turn includes
                // it.
                Node victim = cluster.node(round % NODES);
                boolean ledPd = victim == cluster.awaitPdLeader();

                long killedNanos = System.nanoTime();
                victim.kill();
                CompletableFuture<Long> writes = millisUntil(writeToAllRegions(), killedNanos);
                CompletableFuture<Long> timestamp =
                        millisUntil(db.tso().async().next(), killedNanos);

                writeGaps.add(writes.join());
                timestampGaps.add(timestamp.join());
                if (ledPd) {
                    leaderTimestampGaps.add(timestamp.join());
                }
                log(
                        "killed %s%s: writes resumed after %d ms, timestamps after %d ms"
                                .formatted(
                                        victim,
                                        ledPd ? " (PD leader)" : "",
                                        writes.join(),
                                        timestamp.join()));
                cluster.client().raw().put(PROBES.getFirst(), Bytes.utf8("from a new client"));
                load.awaitWrites(200);
                cluster.start(victim);
                awaitRedundancy();
            }
            assertNoFailures(load);
        }
        log("writes: " + summary(writeGaps));
        log("timestamps: " + summary(timestampGaps));
        log("timestamps, PD leader killed: " + summary(leaderTimestampGaps));
    }

    @Test
    void failsNoOperationDuringARollingRestart() throws InterruptedException {
        try (Load load = new Load(List.of(cluster.client(), cluster.client()), SEED)) {
            load.awaitWrites(200);
            for (Node node : cluster.nodes()) {
                assertThat(node.stop().exitCode()).isZero();
                load.awaitWrites(200);
                cluster.start(node); // the ready line alone must make it safe to stop the next node
            }
            load.awaitWrites(200);
            assertNoFailures(load);
        }
        awaitRedundancy();
    }

    private CompletableFuture<Void> writeToAllRegions() {
        return CompletableFuture.allOf(
                PROBES.stream()
                        .map(key -> db.raw().async().put(key, key))
                        .toArray(CompletableFuture<?>[]::new));
    }

    private static CompletableFuture<Long> millisUntil(
            CompletableFuture<?> operation, long fromNanos) {
        return operation.thenApply(_ -> Duration.ofNanos(System.nanoTime() - fromNanos).toMillis());
    }

    /**
     * Waits until every node has a PD member that knows the leader, and a replica of each region.
     */
    private void awaitRedundancy() {
        await("three PD members")
                .atMost(FlareProcess.DEADLINE)
                .until(() ->
                        cluster.nodes().stream()
                                .allMatch(node ->
                                        NodeCluster.clusterInfo(node)
                                                .filter(NodeFailoverIT::isFromFullMember)
                                                .isPresent()));
        ReplicaInspector.awaitConsistent(cluster, db, NODES);
    }

    private static boolean isFromFullMember(GetClusterInfoResponse info) {
        return info.hasResponder() && info.getLeaderId() != 0 && info.getMembersCount() == NODES;
    }

    private void assertNoFailures(Load load) throws InterruptedException {
        load.pause();
        load.check(false);
        load.resume();
        log(load.report().summary());
        assertThat(load.report().firstFailures()).as(cluster.toString()).isEmpty();
        assertThat(load.report().violations()).as(cluster.toString()).isEmpty();
    }

    private static String summary(List<Long> millis) {
        List<Long> sorted = millis.stream().sorted().toList();
        return sorted.isEmpty()
                ? "no kills"
                : "%d kills, median %d ms, max %d ms"
                        .formatted(sorted.size(), sorted.get(sorted.size() / 2), sorted.getLast());
    }

    @SuppressWarnings("SystemOut") // progress output
    private static void log(String line) {
        System.out.println("node failover: " + line);
    }
}
