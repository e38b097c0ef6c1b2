package io.flaredb.it.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.flaredb.it.fault.VirtualNetwork;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.FlareProcess.ProcessResult;
import io.flaredb.it.process.Installation;
import io.flaredb.it.torture.Torture;
import io.flaredb.it.torture.nemesis.FaultType;
import io.flaredb.testlog.TestSeed;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Isolated;

/**
 * Runs the torture test for two minutes with a new seed. The report goes to {@code target/torture}.
 * Use {@code scripts/torture.sh} for longer runs.
 */
@Isolated("the faults must not be confused with CPU starvation")
@Tag("full")
class TortureIT {
    private static final long SEED = TestSeed.get();

    /** Allows for the start, a slow recovery and the checks on a busy machine. */
    private static final Duration DEADLINE = Duration.ofMinutes(15);

    @Test
    void passesAllChecks() {
        List<String> command = new ArrayList<>();
        if (FaultType.PARTITION.missing().isEmpty()) {
            command.addAll(VirtualNetwork.launcher()); // confines its network, mounts and processes
        }
        command.addAll(
                List.of(
                        Installation.java(),
                        "-Xmx1g",
                        "-Djava.awt.headless=true",
                        "-cp",
                        System.getProperty("java.class.path"),
                        Torture.class.getName(),
                        "--minutes",
                        "2",
                        "--seed",
                        Long.toString(SEED),
                        "--read-mode",
                        "lease", // all other cluster tests use ReadIndex
                        "--faults",
                        faults(),
                        "--report",
                        Path.of("target/torture").toAbsolutePath().toString()));
        try (FlareProcess torture = FlareProcess.start(command, Map.of())) {
            await("end of the torture run").atMost(DEADLINE).until(() -> !torture.isAlive());
            ProcessResult finished = torture.awaitExit();
            print(finished.stdout());
            assertThat(finished.exitCode()).as(finished.toString()).isZero();
            assertThat(finished.stdout()).contains("violations=0 lost=0 doubled=0");
        }
    }

    /**
     * Strict mode names every fault, so that the run fails if the machine lacks support for one.
     */
    private static String faults() {
        return Boolean.getBoolean("flaredb.it.strict")
                ? Stream.of(FaultType.values())
                        .filter(fault -> fault != FaultType.ROTATE) // this run has no TLS
                        .map(FaultType::option)
                        .collect(Collectors.joining(","))
                : "all";
    }

    @SuppressWarnings("SystemOut") // keeps the run's output in the test log
    private static void print(String lines) {
        System.out.println(lines);
    }
}
