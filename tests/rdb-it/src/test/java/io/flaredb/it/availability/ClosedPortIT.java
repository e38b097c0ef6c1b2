package io.flaredb.it.availability;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.it.fault.Prerequisites;
import io.flaredb.it.fault.VirtualNetwork;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.FlareProcess.ProcessResult;
import io.flaredb.it.process.Installation;
import io.flaredb.it.process.NodeCluster;
import io.flaredb.it.process.NodeSpec;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Closes the leader's port with a firewall, while the leader's own connections keep working. */
@Tag("full")
class ClosedPortIT {
    private static final int PORT = 2379;
    private static final Bytes KEY = Bytes.utf8("k");

    @TempDir Path directory;

    @Test
    void leaderWhosePortDropsAllPacketsStepsDown() {
        runWithRule("drop");
    }

    @Test
    void leaderWhosePortDropsOnlyNewConnectionsStepsDown() {
        runWithRule("tcp flags syn drop");
    }

    private void runWithRule(String rule) {
        VirtualNetwork.missingPrerequisite().ifPresent(Prerequisites::skipOrFail);
        List<String> command = new ArrayList<>(VirtualNetwork.launcher());
        command.addAll(
                Installation.program(ClosedPortIT.class.getName(), directory.toString(), rule));
        try (FlareProcess scenario = FlareProcess.start(command, Map.of())) {
            await().atMost(FlareProcess.DEADLINE.multipliedBy(4)).until(() -> !scenario.isAlive());
            ProcessResult result = scenario.awaitExit();
            assertThat(result.exitCode()).as(result.toString()).isZero();
        }
    }

    /** Runs in a private network namespace. The arguments are a directory and an nftables rule. */
    public static void main(String[] args) {
        Path directory = Path.of(args[0]);
        try (VirtualNetwork network = VirtualNetwork.create(3);
                NodeCluster cluster =
                        new NodeCluster(
                                        directory,
                                        IntStream.range(0, 3)
                                                .mapToObj(i ->
                                                        NodeSpec.at(
                                                                directory.resolve("node-" + i),
                                                                network.host(i) + ":" + PORT,
                                                                network.commandPrefix(i)))
                                                .toList())
                                .init()) {
            FlareDb db =
                    cluster.client(FlareDbOptions.defaults().withTimeout(Duration.ofSeconds(30)));
            NodeCluster.makeLeader(db, cluster.node(0));
            long version = db.cas().put(KEY, KEY);
            long timestamp = db.tso().next();

            List<String> firewall = new ArrayList<>(network.commandPrefix(0));
            firewall.addAll(
                    List.of("nft", "add rule ip flare inbound tcp dport " + PORT + " " + args[1]));
            assertThat(FlareProcess.start(firewall, Map.of()).awaitExit().exitCode()).isZero();

            assertThat(db.cas().put(KEY, KEY)).isEqualTo(version + 1);
            assertThat(db.tso().next()).isGreaterThan(timestamp);
            NodeCluster.awaitEviction(db, cluster.node(0), "other servers cannot connect");
        }
        System.exit(0);
    }
}
