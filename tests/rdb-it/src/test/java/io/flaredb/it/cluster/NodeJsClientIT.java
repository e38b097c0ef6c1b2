package io.flaredb.it.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.it.fault.Prerequisites;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.FlareProcess.ProcessResult;
import io.flaredb.it.process.Installation;
import io.flaredb.it.process.Node;
import io.flaredb.it.process.NodeCluster;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Runs the client in examples/nodejs. npm downloads its dependencies. */
@Tag("full")
class NodeJsClientIT {
    /** Prints the result of each increment until the stop file exists. */
    private static final String LOAD =
            """
            import { existsSync } from "node:fs";
            import { FlareDb } from "./flaredb.js";

            const [endpoints, stopFile] = process.argv.slice(2);
            const db = new FlareDb(endpoints, 60000);
            async function work() {
              for (let last = 0n; !existsSync(stopFile); ) {
                console.log(`${await db.increment("counter")}`);
                const timestamp = await db.timestamp();
                if (timestamp <= last) throw new Error(`timestamp ${timestamp} follows ${last}`);
                last = timestamp;
              }
            }
            await Promise.all(Array.from({ length: 16 }, work));
            db.close();
            """;

    @TempDir Path directory;

    @Test
    void appliesEachIncrementOnceWhenItsNodeIsKilled() throws IOException {
        Path example = installExample();
        Path script = Files.writeString(example.resolve("load.js"), LOAD);
        Path stopFile = directory.resolve("stop");
        try (NodeCluster cluster = new NodeCluster(directory, 3).init()) {
            FlareDb db = cluster.client();
            await("three PD members")
                    .atMost(FlareProcess.DEADLINE)
                    .until(() ->
                            cluster.nodes().stream()
                                    .allMatch(node ->
                                            NodeCluster.clusterInfo(node)
                                                    .filter(info ->
                                                            info.hasResponder()
                                                                    && info.getLeaderId() != 0
                                                                    && info.getMembersCount() == 3)
                                                    .isPresent()));
            // The victim serves the client, and leads both the PD and the region.
            Node victim = cluster.awaitPdLeader();
            db.cluster().transferLeader(db.cluster().regions().getFirst().id(), victim.storeId());
            String endpoints = victim.spec().address() + "," + cluster.endpoints();

            List<Long> results;
            try (FlareProcess load =
                    start("node", script.toString(), endpoints, stopFile.toString())) {
                awaitMoreResults(load);
                victim.kill();
                awaitMoreResults(load);
                Files.createFile(stopFile);
                results = outputOf(load).lines().map(Long::valueOf).sorted().toList();
            }

            assertThat(results)
                    .isEqualTo(LongStream.rangeClosed(1, results.size()).boxed().toList());
            assertThat(db.cas().increment(Bytes.utf8("counter"), 1).value())
                    .isEqualTo(results.size() + 1);
            assertThat(outputOf(start("node", example.resolve("demo.js").toString(), endpoints)))
                    .contains(
                            "get: Ada\nscan: user/1 = Ada\nscan: user/2 = Grace\nvisits: 1\ntimestamp: ");
        }
    }

    /** Installs a copy, so that the source tree stays unchanged. */
    private Path installExample() throws IOException {
        if (start("sh", "-c", "command -v node && command -v npm").awaitExit().exitCode() != 0) {
            Prerequisites.skipOrFail("Node.js and npm");
        }
        Path example = Files.createDirectories(directory.resolve("examples/nodejs"));
        for (String file : List.of("package.json", "package-lock.json", "flaredb.js", "demo.js")) {
            Files.copy(
                    Installation.root().resolve("examples/nodejs").resolve(file),
                    example.resolve(file));
        }
        Files.createSymbolicLink(
                directory.resolve("protocol"), Installation.root().resolve("protocol"));
        var unused =
                outputOf(
                        start(
                                "npm",
                                "ci",
                                "--prefix",
                                example.toString(),
                                "--prefer-offline",
                                "--ignore-scripts",
                                "--no-audit"));
        return example;
    }

    private static void awaitMoreResults(FlareProcess load) {
        int target = load.stdoutLines() + 300;
        await().atMost(FlareProcess.DEADLINE)
                .until(() -> load.stdoutLines() >= target || !load.isAlive());
    }

    private static FlareProcess start(String... command) {
        return FlareProcess.start(List.of(command), Map.of());
    }

    private static String outputOf(FlareProcess process) {
        ProcessResult result = process.awaitExit();
        assertThat(result.exitCode()).as(result.stderr()).isZero();
        return result.stdout();
    }
}
