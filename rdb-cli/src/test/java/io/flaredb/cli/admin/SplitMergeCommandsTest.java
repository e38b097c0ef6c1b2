package io.flaredb.cli.admin;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.cli.CliRun;
import io.flaredb.cli.InProcessDaemon;
import java.nio.file.Path;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Runs {@code region split} and {@code region merge} against a development cluster. */
@SuppressWarnings("NullAway.Init")
class SplitMergeCommandsTest {
    @TempDir private Path directory;
    private InProcessDaemon dev;

    @BeforeEach
    void start() {
        dev =
                InProcessDaemon.start(
                        "dev",
                        "--data-dir=" + directory.resolve("data"),
                        "--pd-addr=127.0.0.1:0",
                        "--addr=127.0.0.1:0");
    }

    @AfterEach
    void stop() throws Exception {
        dev.close();
    }

    @Test
    void splitsAndMergesAndRejectsBadInput() {
        String first = split("c");
        String second = split("m");
        String third = split("x");

        assertUsageError("region split m", "already the start of region " + second);
        assertUsageError("region merge " + first + " " + third, "not neighbors");
        assertThat(run("region merge " + second + " " + first))
                .isEqualTo(new CliRun(0, "merged into region " + first + "\n", ""));
        assertUsageError("region merge " + second + " " + third, "does not exist");
    }

    private String split(String key) {
        String out = run("region split " + key).out();
        assertThat(out).startsWith("created region ");
        return out.replaceAll("\\D", "");
    }

    private void assertUsageError(String command, String message) {
        CliRun run = run(command);
        assertThat(run.err()).contains(message);
        assertThat(run.exitCode()).isEqualTo(2);
    }

    private CliRun run(String command) {
        return CliRun.words(command, "--pd", dev.ready("pd"), "--timeout=1m");
    }
}
