package io.flaredb.compare.load;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;

class JitMonitorTest {
    @TempDir Path proc;

    @Test
    void reportsCompilerShareAcrossProcessesSincePreviousCall() throws IOException {
        JitMonitor monitor = new JitMonitor(List.of(proc.resolve("1"), proc.resolve("2")));
        thread(1, 10, "C2 CompilerThre", 500, 100);
        thread(1, 11, "rpc (a) 1", 100, 100);
        thread(2, 20, "C1 CompilerThre", 200, 0);
        assertThat(monitor.nextShare()).isEqualTo(0.8);

        thread(1, 10, "C2 CompilerThre", 510, 100);
        thread(1, 11, "rpc (a) 1", 150, 140);

        assertThat(monitor.nextShare()).isEqualTo(0.1);
    }

    @Test
    void exitedCompilerThreadDoesNotOffsetNewOne() throws IOException {
        JitMonitor monitor = new JitMonitor(List.of(proc.resolve("1")));
        Path ended = thread(1, 10, "C2 CompilerThre", 900, 0);
        monitor.nextShare();

        Files.delete(ended);
        thread(1, 11, "C2 CompilerThre", 25, 0);
        thread(1, 12, "rpc", 75, 0);

        assertThat(monitor.nextShare()).isEqualTo(0.25);
    }

    @Test
    void reportsZeroWithoutProcFileSystem() {
        assertThat(new JitMonitor(List.of(proc.resolve("1"))).nextShare()).isZero();
    }

    @Test
    @EnabledOnOs(OS.LINUX)
    void recognizesCompilerThreadsOfThisJvm() {
        assertThat(JitMonitor.ofTrial().nextShare()).isStrictlyBetween(0.0, 1.0);
    }

    private Path thread(int process, int id, String name, long userTicks, long systemTicks)
            throws IOException {
        return Files.writeString(
                Files.createDirectories(proc.resolve(process + "/task/" + id)).resolve("stat"),
                "%d (%s) S 1 1 1 0 -1 4194368 7 0 0 0 %d %d 3 4 20 0\n"
                        .formatted(id, name, userTicks, systemTicks));
    }
}
