package io.flaredb.it.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.FlareProcess.ProcessResult;
import io.flaredb.it.process.Node;
import io.flaredb.it.process.NodeCluster;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Follows the runbook for the loss of two of three nodes. */
@Tag("full")
class RecoverPdIT {
    private static final Bytes KEY = Bytes.utf8("key");

    @TempDir Path directory;

    @Test
    void survivorRebuildsPdAndRegionsAndTheLostNodesCannotReturn() {
        try (NodeCluster cluster = new NodeCluster(directory, 3).init("--initial-regions=m")) {
            FlareDb db = cluster.client();
            Node survivor = cluster.node(0);
            List<Node> lost = cluster.nodes().subList(1, 3);
            await().atMost(FlareProcess.DEADLINE).until(() -> upMembers(cluster) == 3);
            long version = db.cas().put(KEY, KEY);
            long timestamp = db.tso().next();
            db.cluster()
                    .regions()
                    .forEach(region ->
                            assertThat(db.cluster().checkRegion(region.id()).isConsistent())
                                    .isTrue());
            lost.forEach(Node::kill);
            String lostStores =
                    "--lost-stores=" + lost.get(0).storeId() + "," + lost.get(1).storeId();

            await().atMost(FlareProcess.DEADLINE)
                    .pollDelay(Duration.ZERO)
                    .until(() ->
                            cluster.cli()
                                    .run("recover", "pd")
                                    .stderr()
                                    .contains("these stores do not respond"));
            assertThat(succeed(cluster, "recover", "pd", lostStores, "--confirm"))
                    .contains("flaredb recover regions --lost-stores");
            succeed(cluster, "recover", "regions", lostStores, "--confirm");

            assertThat(survivor.spec().data().resolve("pd.removed")).isNotEmptyDirectory();
            assertThat(db.tso().next()).isGreaterThan(timestamp);
            assertThat(db.cas().get(KEY).orElseThrow().value()).isEqualTo(KEY);
            assertThat(db.cas().put(KEY, KEY)).isGreaterThan(version + 1);

            lost.forEach(Node::launch); // Together, they have a majority of the old PD.
            for (Node node : lost) {
                assertThat(node.awaitReady().orElseThrow().stderr()).contains("declared lost");
                assertThat(node.spec().data().resolve("pd.removed")).isNotEmptyDirectory();
                node.wipe();
            }
            cluster.startAll();
            await().atMost(FlareProcess.DEADLINE)
                    .until(() ->
                            upMembers(cluster) == 3
                                    && db.cluster().regions().stream()
                                            .allMatch(region -> region.peerStoreIds().size() == 3));
            assertThat(lost).allSatisfy(node -> assertThat(node.storeId()).isGreaterThan(3));
        }
    }

    private static long upMembers(NodeCluster cluster) {
        return cluster.cli()
                .run("pd", "member", "list")
                .stdout()
                .lines()
                .filter(line -> line.matches(".*\\bup\\b.*"))
                .count();
    }

    private static String succeed(NodeCluster cluster, String... arguments) {
        ProcessResult result = cluster.cli().run(arguments);
        assertThat(result.exitCode()).as("%s%n%s", result, cluster).isZero();
        return result.stdout();
    }
}
