package io.flaredb.it.process;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class FlareProcessTest {
    /** A server with a failing disk can exit just as a test pauses it. */
    @Test
    void pauseAndResumeHaveNoEffectAfterExit() {
        try (FlareProcess process = FlareProcess.start(List.of("sh", "-c", "exit 3"), Map.of())) {
            await().atMost(FlareProcess.DEADLINE).until(() -> !process.isAlive());

            process.pause();
            process.resume();

            assertThat(process.awaitExit().exitCode()).isEqualTo(3);
        }
    }

    /** A script that is killed after a timeout cannot stop its own servers. */
    @Test
    void closeKillsDescendants() {
        ProcessHandle child;
        try (FlareProcess script =
                FlareProcess.start(List.of("sh", "-c", "sleep 1000 & echo $!; wait"), Map.of())) {
            await().atMost(FlareProcess.DEADLINE).until(() -> script.stdoutLines() == 1);
            child = ProcessHandle.of(Long.parseLong(script.stdout().strip())).orElseThrow();
        }
        await().atMost(FlareProcess.DEADLINE).until(() -> !child.isAlive());
    }
}
