package io.flaredb.it.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.flaredb.it.fault.Prerequisites;
import io.flaredb.it.fault.VirtualNetwork;
import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.FlareProcess.ProcessResult;
import io.flaredb.it.process.Installation;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Tests that a cluster recovers from network partitions, and that the virtual network is isolated
 * from the host.
 */
@Tag("ci")
class NetworkPartitionIT {
    /** The scenarios consist of several steps, each of which may take up to the usual deadline. */
    private static final Duration SCENARIOS_DEADLINE = FlareProcess.DEADLINE.multipliedBy(5);

    @TempDir Path directory;

    @Test
    void clusterRecoversFromPartitionsAndPacketLoss() {
        VirtualNetwork.missingPrerequisite().ifPresent(Prerequisites::skipOrFail);
        List<String> command = new ArrayList<>(VirtualNetwork.launcher());
        command.addAll(
                Installation.program(NetworkScenarios.class.getName(), directory.toString()));
        try (FlareProcess scenarios = FlareProcess.start(command, Map.of())) {
            await("the scenarios to finish")
                    .atMost(SCENARIOS_DEADLINE)
                    .until(() -> !scenarios.isAlive());
            ProcessResult finished = scenarios.awaitExit();
            assertThat(finished.exitCode()).as(finished.toString()).isZero();
        }
    }

    @Test
    void killingTheLauncherKillsItsDescendants() throws IOException {
        VirtualNetwork.missingPrerequisite().ifPresent(Prerequisites::skipOrFail);
        List<String> command = new ArrayList<>(VirtualNetwork.launcher());
        command.addAll(List.of("sh", "-c", "sleep 1000 & wait"));
        Process launcher = new ProcessBuilder(command).start();
        List<ProcessHandle> descendants = new ArrayList<>();
        try {
            await().atMost(FlareProcess.DEADLINE)
                    .until(() -> launcher.descendants().anyMatch(NetworkPartitionIT::isSleep));
            launcher.descendants().forEach(descendants::add);

            launcher.destroyForcibly();

            await().atMost(FlareProcess.DEADLINE)
                    .until(() -> descendants.stream().noneMatch(ProcessHandle::isAlive));
        } finally {
            descendants.forEach(ProcessHandle::destroyForcibly);
            launcher.destroyForcibly();
        }
    }

    private static boolean isSleep(ProcessHandle process) {
        return process.info().command().orElse("").endsWith("sleep");
    }

    @Test
    void rejectsCreationInTheHostNetworkNamespace() {
        assertThatThrownBy(() -> VirtualNetwork.create(1))
                .isInstanceOf(IllegalStateException.class)
                .hasMessageContaining("unshare --net");
    }
}
