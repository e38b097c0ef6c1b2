package io.flaredb.it.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.FlareProcess.ProcessResult;
import io.flaredb.it.process.FlareProcess.ReadyLine;
import io.flaredb.it.process.Installation;
import io.flaredb.it.process.NodeSpec;
import io.flaredb.testlog.PortAllocator;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests {@code flaredb dev --nodes 3}, which starts a multi-process cluster with one command. */
class DevNodesIT {
    /** A row of the process table: node, store ID, address, PID and data directory. */
    private static final Pattern ROW =
            Pattern.compile("(?m)^(node-\\d) +(\\d+) +(\\S+:\\d+) +(\\d+) +(\\S+)$");

    private static final Bytes KEY = Bytes.utf8("k");

    @TempDir Path directory;

    @Test
    @Tag("full")
    void survivesServerLossAndKeepsDataAcrossRestart() {
        try (FlareProcess dev = dev("127.0.0.1:0", "--initial-regions", "g,p")) {
            ReadyLine ready = dev.awaitReady();
            List<MatchResult> rows = rows(dev);
            assertThat(rows)
                    .extracting(row -> row.group(1))
                    .containsExactly("node-1", "node-2", "node-3");
            assertThat(rows)
                    .extracting(row -> row.group(5))
                    .containsExactly(data("node-1"), data("node-2"), data("node-3"));
            assertThat(rows)
                    .extracting(row -> row.group(2))
                    .containsExactlyInAnyOrder("1", "2", "3");

            assertThat(ready.after("endpoints").split(","))
                    .containsExactly(
                            rows.get(0).group(3), rows.get(1).group(3), rows.get(2).group(3));
            List<ProcessHandle> processes = processes(rows);
            assertThat(processes).hasSize(3).allMatch(ProcessHandle::isAlive);
            try (FlareDb db = connect(ready)) {
                assertThat(db.cluster().regions())
                        .hasSize(3)
                        .allSatisfy(region -> assertThat(region.peerStoreIds()).hasSize(3));
                db.raw().put(KEY, Bytes.utf8("before"));

                processes.get(1).destroyForcibly();

                // The first put may have been in flight when its leader was killed.
                await().atMost(FlareProcess.DEADLINE)
                        .ignoreExceptionsInstanceOf(OutcomeUnknownException.class)
                        .untilAsserted(() -> db.raw().put(KEY, Bytes.utf8("after")));
                assertThat(db.raw().get(KEY)).contains(Bytes.utf8("after"));
                dev.awaitStderr("node-2 (pid ");
                assertThat(dev.stderr())
                        .contains(
                                "flaredb: node-2 (pid "
                                        + processes.get(1).pid()
                                        + ") was terminated by signal 9");
            }

            ProcessResult finished = dev.terminate();

            assertThat(finished.exitCode()).as(finished.toString()).isZero();
            assertThat(processes).noneMatch(ProcessHandle::isAlive);
            assertThat(finished.stderr()).doesNotContain("\tat ").doesNotContain("ERROR");
        }
        try (FlareProcess dev = dev("127.0.0.1:0"); // restarts on different ports
                FlareDb db = connect(dev.awaitReady())) {
            assertThat(db.raw().get(KEY)).contains(Bytes.utf8("after"));
            assertThat(dev.terminate().exitCode()).isZero();
        }
    }

    @Test
    void childrenInheritOptionsAndExitWhenParentIsKilled() {
        try (FlareProcess dev = dev("127.0.0.1:0", "--max-connections=321")) {
            dev.awaitReady();
            List<ProcessHandle> processes = processes(rows(dev));
            assertThat(processes)
                    .extracting(process -> process.info().commandLine().orElseThrow())
                    .allMatch(line -> line.contains(" --max-connections=321 "));

            dev.kill();

            await("exit of " + processes)
                    .atMost(FlareProcess.DEADLINE)
                    .until(() -> processes.stream().noneMatch(ProcessHandle::isAlive));
        }
    }

    /** Each JVM creates a file at its start, and waits until that file is deleted. */
    @Test
    void shutsDownCleanlyWhenTerminatedDuringStartup(@TempDir Path gates) throws IOException {
        Path gate = gates.resolve("paused");
        String pause =
                "-XX:+UnlockDiagnosticVMOptions -XX:+PauseAtStartup -XX:PauseAtStartupFile=" + gate;
        try (FlareProcess dev = dev(Map.of(NodeSpec.JAVA_OPTS, pause), "127.0.0.1:0")) {
            await().atMost(FlareProcess.DEADLINE).until(() -> Files.exists(gate));
            Files.delete(gate); // releases the parent, but none of its children
            await("a child process of " + dev)
                    .atMost(FlareProcess.DEADLINE)
                    .pollInterval(Duration.ofMillis(10))
                    .until(() -> !dev.children().isEmpty());
            List<ProcessHandle> processes = dev.children();

            ProcessResult finished = dev.terminate();

            assertThat(finished.exitCode()).as(finished.toString()).isZero();
            assertThat(finished.stdout()).isEmpty();
            assertThat(processes).noneMatch(ProcessHandle::isAlive);
        }
    }

    @Test
    @Tag("full")
    void reportsServerThatFailsToStartAndStopsAllProcesses() throws IOException {
        String pdAddress = PortAllocator.address();
        try (ServerSocket other = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            String taken = "127.0.0.1:" + other.getLocalPort();
            ProcessResult dev =
                    FlareProcess.flaredb(
                                    "dev",
                                    "--nodes",
                                    "2",
                                    "--data-dir",
                                    directory.toString(),
                                    "--pd-addr",
                                    pdAddress,
                                    "--addr",
                                    taken)
                            .awaitExit();

            assertThat(dev.exitCode()).as(dev.toString()).isEqualTo(1);
            assertThat(dev.errorLine())
                    .isEqualTo(
                            "flaredb: node-2: cannot listen on "
                                    + taken
                                    + ": the address is already in use");
            assertThat(dev.stdout()).isEmpty();
        }
        try (ServerSocket free = new ServerSocket()) { // binding succeeds only if node-1 has exited
            free.bind(
                    new java.net.InetSocketAddress(
                            "127.0.0.1", Integer.parseInt(pdAddress.split(":")[1])));
        }
    }

    @Test
    @Tag("full")
    void keepsThePortsOfJmxAndTheDebuggerFromItsNodes() {
        String flags =
                """
                -Dcom.sun.management.jmxremote.port=%s
                -Dcom.sun.management.jmxremote.host=127.0.0.1
                -Dcom.sun.management.jmxremote.authenticate=false
                -agentlib:jdwp=transport=dt_socket,server=y,suspend=n,quiet=y,address=%s
                """
                        .formatted(PortAllocator.address().split(":")[1], PortAllocator.address());

        try (FlareProcess dev = dev(Map.of("FLAREDB_JAVA_OPTS", flags), "127.0.0.1:0")) {
            dev.awaitReady();

            assertThat(rows(dev)).hasSize(3);
        }
    }

    private FlareProcess dev(String address, String... extraArguments) {
        return dev(Map.of(), address, extraArguments);
    }

    private FlareProcess dev(
            Map<String, String> environment, String address, String... extraArguments) {
        List<String> arguments =
                new ArrayList<>(
                        List.of(
                                "dev",
                                "--nodes",
                                "3",
                                "--data-dir",
                                directory.toString(),
                                "--pd-addr",
                                address,
                                "--addr",
                                address));
        arguments.addAll(List.of(extraArguments));
        return FlareProcess.start(
                Installation.flaredb(arguments.toArray(String[]::new)), environment);
    }

    private static FlareDb connect(ReadyLine ready) {
        return FlareDb.connect(
                ready.after("endpoints"),
                FlareDbOptions.defaults().withTimeout(Duration.ofSeconds(20)));
    }

    private static List<MatchResult> rows(FlareProcess dev) {
        return ROW.matcher(dev.stdout()).results().toList();
    }

    private static List<ProcessHandle> processes(List<MatchResult> rows) {
        return rows.stream()
                .map(row -> ProcessHandle.of(Long.parseLong(row.group(4))).orElseThrow())
                .toList();
    }

    private String data(String name) {
        return directory.resolve(name).toString();
    }
}
