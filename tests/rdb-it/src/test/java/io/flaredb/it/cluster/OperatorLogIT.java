package io.flaredb.it.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.Node;
import io.flaredb.it.process.NodeCluster;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.function.Supplier;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests what real processes log at the default level. */
@Tag("full")
class OperatorLogIT {
    @TempDir Path directory;

    @Test
    void survivorLogsTheLossAndRecoveryOfItsQuorumOnce() {
        try (NodeCluster cluster = new NodeCluster(directory, 3, "--log-format=json").init()) {
            cluster.nodes().forEach(node -> assertNoWarning(node.stderr()));
            Node survivor = cluster.awaitPdLeader();
            awaitLog(survivor::stderr, "is the leader of region 1");
            List<Node> others = cluster.nodes().stream().filter(node -> node != survivor).toList();

            others.forEach(Node::kill);
            awaitLog(
                    survivor::stderr,
                    "quorum lost for region 1",
                    "quorum lost for the placement driver",
                    "cannot send heartbeats");
            others.forEach(
                    node -> awaitLog(survivor::stderr, node.spec().address() + " is unreachable"));
            cluster.startAll();
            awaitLog(
                    survivor::stderr,
                    "quorum restored for region 1",
                    "quorum restored for the placement driver",
                    "is reachable again");

            assertThat(survivor.stderr())
                    .containsOnlyOnce("quorum lost for region 1")
                    .containsOnlyOnce("quorum lost for the placement driver");
            assertThat(survivor.stderr().lines()).allMatch(line -> line.matches("\\{\"time\":.*}"));
        }
    }

    @Test
    void pdAndServerWarnOnlyWhileTheStoreIsDown() {
        try (FlareProcess pd =
                FlareProcess.flaredb(
                        "pd",
                        "--addr=127.0.0.1:0",
                        "--max-store-down-time=6s",
                        "--data-dir=" + directory.resolve("pd"))) {
            String endpoint = pd.awaitReady().after("ready:");
            String[] store = {
                "server",
                "--addr=127.0.0.1:0",
                "--endpoints=" + endpoint,
                "--data-dir=" + directory.resolve("store")
            };
            try (FlareProcess server = FlareProcess.flaredb(store);
                    FlareDb db =
                            FlareDb.connect(
                                    endpoint,
                                    FlareDbOptions.defaults()
                                            .withTimeout(Duration.ofSeconds(30)))) {
                server.awaitReady();
                db.raw().put(Bytes.utf8("k"), Bytes.utf8("v"));
                pd.awaitStderr("has joined the cluster");
                assertNoWarning(pd.stderr());
                assertNoWarning(server.terminate().stderr());
            }
            awaitLog(pd::stderr, "is disconnected", "is down");
            try (FlareProcess server = FlareProcess.flaredb(store)) {
                server.awaitReady();
                pd.awaitStderr("is up again");

                assertThat(pd.terminate().stderr()).containsOnlyOnce("is down").endsWith("stopped");
                assertNoWarning(server.terminate().stderr());
            }
        }
    }

    @Test
    void devNodesWarnOfNothingAndNameEachNodeInTheJsonLog() {
        try (FlareProcess dev =
                FlareProcess.flaredb(
                        "dev",
                        "--nodes=3",
                        "--addr=127.0.0.1:0",
                        "--log-format=json",
                        "--data-dir=" + directory)) {
            dev.awaitReady();
            String log = dev.terminate().stderr();

            assertNoWarning(log);
            assertThat(log).contains("{\"node\":\"node-3\",\"time\":");
            assertThat(log.lines()).allMatch(line -> line.matches("\\{\".*}"));
        }
    }

    private static void awaitLog(Supplier<String> log, String... texts) {
        await().atMost(FlareProcess.DEADLINE)
                .untilAsserted(() -> assertThat(log.get()).contains(texts));
    }

    /** Ignores the warnings that describe the test machine. */
    private static void assertNoWarning(String log) {
        assertThat(log.lines())
                .isNotEmpty()
                .filteredOn(line ->
                        !line.matches(".*(file descriptor limit|slow fsync|slow request).*"))
                .filteredOn(line -> !line.contains("INFO"))
                .isEmpty();
    }
}
