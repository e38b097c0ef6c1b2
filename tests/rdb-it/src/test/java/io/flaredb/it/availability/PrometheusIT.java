package io.flaredb.it.availability;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.google.gson.JsonArray;
import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import io.flaredb.it.fault.Prerequisites;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.FlareProcess.ProcessResult;
import io.flaredb.it.process.Installation;
import io.flaredb.it.process.Node;
import io.flaredb.it.process.NodeCluster;
import io.flaredb.it.process.NodeSpec;
import io.flaredb.it.process.PrometheusServer;
import io.flaredb.testcerts.TestCertificates;
import io.flaredb.testlog.PortAllocator;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Runs a real Prometheus with the files in {@code deploy/monitoring} against a secure cluster. */
@Tag("full")
class PrometheusIT {
    private static final Path MONITORING = Installation.root().resolve("deploy/monitoring");

    @TempDir Path directory;

    @BeforeAll
    static void requirePrometheus() {
        if (shell("command -v prometheus && command -v promtool").exitCode() != 0) {
            Prerequisites.skipOrFail("prometheus and promtool");
        }
    }

    @Test
    void theAlertRulesPassTheirTests() {
        ProcessResult result =
                shell(
                        "cd deploy/monitoring && promtool check rules alerts.yml && promtool test rules alerts-test.yml");
        assertThat(result.exitCode()).as(result.toString()).isZero();
    }

    @Test
    void theQuorumAlertFiresWhenTwoOfThreeNodesAreKilled() throws Exception {
        TestCertificates certificates = new TestCertificates(directory.resolve("certs"));
        List<String> root = certificates.client("root").flags();
        List<String> targets = Stream.generate(PortAllocator::address).limit(3).toList();
        List<NodeSpec> specs =
                IntStream.range(0, 3)
                        .mapToObj(i ->
                                NodeSpec.local(directory.resolve("node-" + i))
                                        .with(Map.of("FLAREDB_HTTP_ADDR", targets.get(i))))
                        .toList();
        try (NodeCluster cluster =
                new NodeCluster(
                        directory, specs, certificates.node().flags().toArray(String[]::new))) {
            cluster.init(root.toArray(String[]::new));
            run(cluster, root, "user", "create", "prometheus");
            Files.writeString(
                    directory.resolve("flaredb.token"),
                    run(cluster, root, "user", "token", "create", "prometheus"));
            Files.copy(certificates.ca(), directory.resolve("flaredb-ca.crt"));
            run(cluster, root, "raw", "put", "key", "value");

            try (PrometheusServer server = startPrometheus(targets)) {
                server.awaitValue("sum(up)", "3");
                server.awaitValue("sum(flaredb_cluster_regions{health='healthy'})", "1");
                server.awaitValue("sum(flaredb_raft_leaderless_replicas)", "0");
                assertThat(
                                server.query(
                                        "ALERTS{alertname='FlareDbQuorumLost',alertstate='firing'}"))
                        .isEmpty();
                targets.forEach(this::lint);
                assertDashboardQueriesAreValid(server);

                // The PD's leader survives, so its cluster metrics must disappear.
                List<JsonElement> leaders =
                        await("a scrape of the PD's leader")
                                .atMost(FlareProcess.DEADLINE)
                                .until(
                                        () ->
                                                server.query(
                                                        "flaredb_raft_leaders{component='pd'} == 1"),
                                        samples -> samples.size() == 1);
                Node survivor =
                        cluster.node(targets.indexOf(label(leaders.getFirst(), "instance")));
                cluster.nodes().stream().filter(node -> !node.equals(survivor)).forEach(Node::kill);

                String firing = "ALERTS{alertname='FlareDbQuorumLost',alertstate='firing'}";
                server.awaitValue("count(" + firing + ")", "2");
                assertThat(server.query(firing).stream().map(alert -> label(alert, "component")))
                        .containsExactlyInAnyOrder("pd", "store");
                assertThat(server.query("flaredb_cluster_regions")).isEmpty();
                server.awaitValue("sum(up)", "1");

                List<String> events =
                        survivor.stderr()
                                .lines()
                                .filter(line -> line.contains("quorum lost"))
                                .toList();
                assertThat(events).as(survivor.stderr()).hasSize(2);
                System.out.println(server.get("/api/v1/alerts"));
                events.forEach(System.out::println);
            }
        }
    }

    private PrometheusServer startPrometheus(List<String> targets) throws IOException {
        String config = Files.readString(MONITORING.resolve("prometheus.yml")).replace("15s", "1s");
        for (int i = 0; i < targets.size(); i++) {
            config = config.replace("db%d.example.com:20180".formatted(i + 1), targets.get(i));
        }
        Path file = Files.writeString(directory.resolve("prometheus.yml"), config);
        Files.copy(MONITORING.resolve("alerts.yml"), directory.resolve("alerts.yml"));
        return new PrometheusServer(file);
    }

    private void lint(String target) {
        ProcessResult result =
                shell(
                        """
                        cd "$1" && curl --fail --silent --show-error --cacert flaredb-ca.crt --output scrape \\
                            --header "Authorization: Bearer $(cat flaredb.token)" "https://$2/metrics" &&
                        promtool check metrics < scrape
                        """,
                        directory.toString(),
                        target);
        assertThat(result.exitCode()).as(result.toString()).isZero();
    }

    private void assertDashboardQueriesAreValid(PrometheusServer server) throws IOException {
        JsonObject dashboard =
                JsonParser.parseString(
                                Files.readString(MONITORING.resolve("grafana-dashboard.json")))
                        .getAsJsonObject();
        for (JsonElement panel : dashboard.getAsJsonArray("panels")) {
            JsonArray targets = panel.getAsJsonObject().getAsJsonArray("targets");
            for (JsonElement target : Objects.requireNonNullElseGet(targets, JsonArray::new)) {
                var _ =
                        server.query(
                                target.getAsJsonObject()
                                        .get("expr")
                                        .getAsString()
                                        .replace("$job", "flaredb")
                                        .replace("$instance", ".*")
                                        .replace("$__rate_interval", "1m"));
            }
        }
    }

    private static String label(JsonElement sample, String name) {
        return sample.getAsJsonObject().getAsJsonObject("metric").get(name).getAsString();
    }

    private static String run(NodeCluster cluster, List<String> credentials, String... command) {
        List<String> arguments = new ArrayList<>(List.of(command));
        arguments.addAll(credentials);
        arguments.add("--timeout=60s"); // the first TLS handshake is slow on a busy machine
        ProcessResult result = cluster.cli().run(arguments.toArray(String[]::new));
        assertThat(result.exitCode()).as(result.stderr()).isZero();
        return result.stdout();
    }

    private static ProcessResult shell(String script, String... arguments) {
        return FlareProcess.start(
                        Stream.concat(Stream.of("sh", "-c", script, "sh"), Stream.of(arguments))
                                .toList(),
                        Map.of())
                .awaitExit();
    }
}
