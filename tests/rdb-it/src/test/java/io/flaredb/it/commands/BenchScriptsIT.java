package io.flaredb.it.commands;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.gson.JsonArray;
import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import io.flaredb.it.fault.Prerequisites;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.FlareProcess.ProcessResult;
import io.flaredb.it.process.Installation;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Smoke tests of the benchmark scripts. */
@Tag("full")
class BenchScriptsIT {
    private static final Path ROOT = Installation.root();

    @TempDir Path directory;

    /** YCSB workload E covers scans and inserts. Workload F covers reads and read-modify-writes. */
    @ParameterizedTest
    @ValueSource(strings = {"raw", "cas"})
    void runsYcsb(String binding) {
        ProcessResult ycsb =
                run(
                        "scripts/ycsb.sh",
                        "--no-build",
                        "--binding",
                        binding,
                        "--workload",
                        "e,f",
                        "--records",
                        "50",
                        "--operations",
                        "100",
                        "--threads",
                        "4",
                        "--out",
                        directory.resolve("ycsb").toString());

        assertThat(ycsb.exitCode()).as(ycsb.toString()).isZero();
        assertThat(ycsb.stdout().lines())
                .hasSize(3)
                .element(1)
                .asString()
                .matches(binding + " +e .* 0");
    }

    @Test
    void ycsbFailsFastWhenClusterIsUnreachable() {
        ProcessResult ycsb =
                run(
                        "scripts/ycsb.sh",
                        "--no-build",
                        "--endpoints",
                        "127.0.0.1:1",
                        "--out",
                        directory.resolve("ycsb").toString());

        assertThat(ycsb.exitCode()).as(ycsb.toString()).isEqualTo(1);
        assertThat(ycsb.stderr()).endsWith("ycsb: cannot reach the cluster at 127.0.0.1:1");
        assertThat(ycsb.stdout()).isEmpty();
    }

    @Test
    void runsComparisonBenchmarkAgainstFlareDb() throws Exception {
        if (!Files.exists(ROOT.resolve("tools/compare/target/rdb-compare.jar"))) {
            Prerequisites.skipOrFail("tools/compare; build it with -Pcompare");
        }
        Path report = directory.resolve("report");

        ProcessResult compare =
                run(
                        "scripts/bench-compare.sh",
                        "--no-build",
                        "--quick",
                        "--systems=flaredb",
                        "--regions=4",
                        "--workloads=put,cas",
                        "--report=" + report,
                        "--data="
                                + ROOT.resolve(
                                        "tests/rdb-it/target")); // the script requires a real disk

        assertThat(compare.exitCode()).as(compare.toString()).isZero();
        JsonObject json =
                JsonParser.parseString(Files.readString(report.resolve("report.json")))
                        .getAsJsonObject();
        JsonArray results = json.getAsJsonArray("results");
        assertThat(results).hasSize(4);
        assertThat(json.getAsJsonArray("failed")).isEmpty();
        assertThat(report.resolve("report.md"))
                .content()
                .contains("| flaredb ", "| flaredb-4-regions |", "programs: flaredb ");
    }

    private static ProcessResult run(String script, String... arguments) {
        List<String> command = new ArrayList<>();
        command.add(ROOT.resolve(script).toString());
        command.addAll(List.of(arguments));
        return FlareProcess.start(command, Map.of()).awaitExit();
    }
}
