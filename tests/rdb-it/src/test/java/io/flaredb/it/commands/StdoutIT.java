package io.flaredb.it.commands;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.it.process.FlareProcess;
import io.flaredb.it.process.FlareProcess.ProcessResult;
import io.flaredb.it.process.Installation;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests commands whose standard output cannot be written. */
class StdoutIT {
    @TempDir Path directory;

    @Test
    void exitsSilentlyOnBrokenPipe() {
        String fifo = directory.resolve("fifo").toString();
        // Open the FIFO for reading first; otherwise opening it for writing would block.
        ProcessResult finished =
                run("mkfifo " + fifo + "; exec 3<>" + fifo + " 4>" + fifo + " 3<&-; \"$@\" >&4");

        assertThat(finished).isEqualTo(new ProcessResult(141, "", ""));
    }

    @Test
    void failsWhenOutputDeviceIsFull() {
        ProcessResult finished = run("\"$@\" >/dev/full");

        assertThat(finished.exitCode()).isEqualTo(1);
        assertThat(finished.errorLine())
                .isEqualTo("flaredb: cannot write to stdout: No space left on device");
    }

    /** Runs a shell script in which {@code "$@"} expands to {@code flaredb completion}. */
    private static ProcessResult run(String script) {
        List<String> command = new ArrayList<>(List.of("bash", "-c", script, "bash"));
        command.addAll(Installation.flaredb("completion"));
        return FlareProcess.start(command, Map.of()).awaitExit();
    }
}
