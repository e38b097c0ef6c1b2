package io.flaredb.it.commands;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import io.flaredb.it.process.Cli;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.FlareProcess.ProcessResult;
import io.flaredb.it.process.Installation;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** End-to-end smoke tests of {@code flaredb bench}. They make no assertions about performance. */
class BenchIT {
    private static final List<String> WORKLOADS =
            List.of("put", "get", "get-stale", "cas", "cas-contended", "scan", "mixed", "tso");

    @SuppressWarnings("NullAway.Init")
    private static FlareProcess dev;

    @TempDir Path directory;

    @BeforeAll
    static void start(@TempDir Path data) {
        dev =
                FlareProcess.flaredb(
                        "dev",
                        "--data-dir",
                        data.resolve("data").toString(),
                        "--pd-addr",
                        "127.0.0.1:0",
                        "--addr",
                        "127.0.0.1:0");
    }

    @AfterAll
    static void stop() {
        dev.close();
    }

    @Test
    @Tag("full")
    void runsEachWorkloadAndReportsIt() throws Exception {
        Path json = directory.resolve("bench.json");
        ProcessResult bench =
                cli().run(
                                "bench",
                                "run",
                                "--workload=" + String.join(",", WORKLOADS),
                                "--in-flight=8",
                                "--clients=3",
                                "--seconds=1",
                                "--warm-up=100ms",
                                "--warm-up-limit=200ms",
                                "--keys=1000",
                                "--json=" + json);

        assertThat(bench.exitCode()).as(bench.toString()).isZero();
        List<String> lines = bench.stdout().lines().toList();
        assertThat(lines).hasSize(1 + WORKLOADS.size());
        assertThat(lines.getFirst()).startsWith("WORKLOAD").contains("P99.9 MS");
        for (int i = 0; i < WORKLOADS.size(); i++) {
            assertThat(lines.get(i + 1)).startsWith(WORKLOADS.get(i) + " ");
        }
        JsonObject report = JsonParser.parseString(Files.readString(json)).getAsJsonObject();
        assertThat(report.get("clients").getAsInt()).isEqualTo(3);
        assertThat(report.getAsJsonArray("results")).hasSize(WORKLOADS.size());
        for (JsonElement each : report.getAsJsonArray("results")) {
            JsonObject result = each.getAsJsonObject();
            assertThat(result.get("operations").getAsLong()).as("%s", result).isPositive();
            assertThat(result.get("failures").getAsLong()).as("%s", result).isZero();
            assertThat(result.getAsJsonArray("windows")).isNotEmpty();
        }
    }

    @Test
    void printsTheResultsEvenIfTheReportCannotBeWritten() throws Exception {
        // The file passes the check before the run, and then fails like a full disk.
        Path unwritable =
                Files.createSymbolicLink(directory.resolve("bench.json"), Path.of("/dev/full"));
        try (FlareProcess bench =
                FlareProcess.start(
                        Installation.flaredb(
                                "bench",
                                "run",
                                "--endpoints=" + dev.awaitReady().after("pd"),
                                "--workload=put",
                                "--in-flight=2",
                                "--seconds=1",
                                "--timeout=3m",
                                "--warm-up=1ms",
                                "--warm-up-limit=1ms",
                                "--keys=10",
                                "--json=" + unwritable,
                                "--progress"),
                        Map.of())) {
            ProcessResult finished = bench.awaitExit();

            assertThat(finished.exitCode()).as(finished.toString()).isEqualTo(1);
            assertThat(finished.stdout()).startsWith("WORKLOAD").contains("\nput ");
            assertThat(finished.errorLine()).contains("cannot write " + unwritable);
        }
    }

    @Test
    void runsAtAFixedRateAndRepeats() {
        ProcessResult bench =
                cli().run(
                                "bench",
                                "run",
                                "--workload=put",
                                "--in-flight=4",
                                "--rate=50",
                                "--timeout=3m",
                                "--runs=2",
                                "--seconds=1",
                                "--warm-up=100ms",
                                "--warm-up-limit=100ms",
                                "--keys=100",
                                "--progress");

        assertThat(bench.exitCode()).as(bench.toString()).isZero();
        assertThat(bench.stdout()).contains("MIN/S").contains("MAX/S").contains("NOT SENT");
        assertThat(bench.stderr()).contains("put: preparing");
    }

    @Test
    @Tag("full")
    void measuresBaselinesAndComparesTheCluster() {
        ProcessResult baselines =
                startBaselines(
                                "--in-flight=8",
                                "--seconds=1",
                                "--warm-up=100ms",
                                "--warm-up-limit=100ms",
                                "--dir=" + directory,
                                "--endpoints=" + dev.awaitReady().after("pd"),
                                "--cluster")
                        .awaitExit();

        assertThat(baselines.exitCode()).as(baselines.toString()).isZero();
        assertThat(baselines.stdout())
                .contains("RocksDB group commit")
                .contains("gRPC unary echo")
                .contains("cas ")
                .contains("tso ")
                .contains("%)");
    }

    @ParameterizedTest
    @CsvSource({"'', is not a file or directory path", "/no/such, no such directory: /no/such"})
    @Tag("ci") // needs tools/compare
    void baselinesRejectAnInvalidDirectory(String dir, String message) {
        ProcessResult baselines = startBaselines("--dir=" + dir).awaitExit();

        assertThat(baselines.exitCode()).as(baselines.toString()).isEqualTo(2);
        assertThat(baselines.stderr()).contains(message);
    }

    private static FlareProcess startBaselines(String... options) {
        List<String> command = new ArrayList<>(List.of("scripts/bench-baselines.sh", "--no-build"));
        command.addAll(List.of(options));
        return FlareProcess.start(command, Map.of());
    }

    @Test
    @Tag("ci") // needs tools/compare
    void baselinesDeleteTemporaryFilesOnSigterm() throws Exception {
        try (FlareProcess baselines = startBaselines("--in-flight=8", "--dir=" + directory)) {
            await().atMost(FlareProcess.DEADLINE).until(() -> containsAnyFile(directory));
            baselines.terminate();
        }
        assertThat(directory).isEmptyDirectory();
    }

    /** Each call in flight completes, so the rate is rounded to 0 only after two minutes. */
    @Test
    @Tag("ci") // needs tools/compare
    void tsoReportsTheRate() {
        JsonObject result = benchFeature("tso --in-flight 64 --warm-up 1ms --seconds 1");

        assertThat(result.get("timestamps_per_second").getAsLong()).isPositive();
    }

    @Test
    @Tag("ci") // needs tools/compare
    void expiryReportsTheDelayAfterTheDeadline() {
        JsonObject result = benchFeature("expiry --keys 20 --ttl 10s");

        assertThat(result.get("keys").getAsInt()).isEqualTo(20);
        assertThat(result.get("delay_ms").getAsLong()).isNotNegative();
    }

    @Test
    @Tag("ci") // needs tools/compare
    void leasesHoldsAllLeases() {
        JsonObject result = benchFeature("leases --leases 5 --ttl 10m --warm-up 1ms --seconds 1");

        assertThat(result.get("leases").getAsInt()).isEqualTo(5);
        assertThat(result.get("lost").getAsInt()).isZero();
    }

    private static JsonObject benchFeature(String arguments) {
        List<String> command = new ArrayList<>(List.of("scripts/bench-feature.sh", "--no-build"));
        command.addAll(List.of(arguments.split(" ")));
        command.addAll(
                List.of("-o=json", "--timeout=25s", "--endpoints=" + dev.awaitReady().after("pd")));
        ProcessResult bench = FlareProcess.start(command, Map.of()).awaitExit();
        assertThat(bench.exitCode()).as(bench.toString()).isZero();
        return JsonParser.parseString(bench.stdout()).getAsJsonObject();
    }

    private static boolean containsAnyFile(Path directory) throws IOException {
        try (Stream<Path> tree = Files.walk(directory)) {
            return tree.anyMatch(Files::isRegularFile);
        }
    }

    @Test
    @Tag("full")
    void reportsFailedOperationsAndExitsWithCodeOne() {
        try (FlareProcess bench =
                cli().start(
                                "bench",
                                "run",
                                "--workload=cas-contended", // needs no preloaded keys
                                "--in-flight=2",
                                "--runs=2",
                                "--seconds=1",
                                "--warm-up=1ms",
                                "--warm-up-limit=1ms",
                                "--keys=10",
                                "--timeout=4s",
                                "--progress")) {
            bench.awaitStderr("cas-contended: preparing");
            dev.pause();
            ProcessResult finished;
            try {
                finished = bench.awaitExit();
            } finally {
                dev.resume();
            }

            assertThat(finished.exitCode()).as(finished.toString()).isEqualTo(1);
            assertThat(finished.stdout()).startsWith("WORKLOAD").contains("cas-contended");
            assertThat(finished.stderr())
                    .contains("cas-contended, 2 in flight: ", " operations failed; first error: ");
            assertThat(finished.errorLine()).matches("flaredb: [12] of 2 loads had failed .*");
        }
    }

    @Test
    void reportsPartialResultsOnSigterm() throws Exception {
        Path json = directory.resolve("bench.json");
        try (FlareProcess bench =
                cli().start(
                                "bench",
                                "run",
                                "--workload=put,get",
                                "--in-flight=2",
                                "--runs=100",
                                "--timeout=3m",
                                "--seconds=1",
                                "--warm-up=1ms",
                                "--warm-up-limit=1ms",
                                "--keys=10",
                                "--json=" + json,
                                "--progress")) {
            bench.awaitStderr("get: preparing"); // the put workload has finished
            ProcessResult finished = bench.terminate();

            assertThat(finished.exitCode()).as(finished.toString()).isEqualTo(143);
            assertThat(finished.stdout()).startsWith("WORKLOAD").contains("\nput ");
            assertThat(JsonParser.parseString(Files.readString(json)).getAsJsonObject().asMap())
                    .containsKey("results");
        }
    }

    @Test
    void failsFastWhenClusterIsUnreachable() {
        ProcessResult bench = new Cli("127.0.0.1:1").run("bench", "run", "--timeout=500ms");

        assertThat(bench.exitCode()).as(bench.toString()).isEqualTo(5);
        assertThat(bench.stdout()).isEmpty();
    }

    private static Cli cli() {
        return new Cli(dev.awaitReady().after("pd"));
    }
}
