package io.flaredb.cli.dev;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowable;

import io.flaredb.cli.output.CommandException;
import io.flaredb.cli.output.ExitCode;
import java.io.IOException;
import java.io.OutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class ChildProcessTest {
    /**
     * The JVM exits with 3 when it runs out of memory, which must not be reported as a conflict.
     */
    @ParameterizedTest
    @CsvSource({"1,FAILED", "2,USAGE", "3,FAILED", "4,FAILED", "5,UNAVAILABLE", "6,FAILED"})
    void propagatesOnlyExitCodesThatServersUse(int status, ExitCode expected) throws IOException {
        PrintStream nowhere =
                new PrintStream(OutputStream.nullOutputStream(), false, StandardCharsets.UTF_8);
        ChildProcess child =
                new ChildProcess(
                        "node-1",
                        Path.of("data"),
                        new ProcessBuilder("sh", "-c", "exit " + status).start(),
                        nowhere);

        Throwable failure = catchThrowable(() -> child.ready().get(60, TimeUnit.SECONDS));

        assertThat(failure.getCause())
                .isInstanceOfSatisfying(
                        CommandException.class,
                        exited -> assertThat(exited.exitCode()).isEqualTo(expected))
                .hasMessage("node-1: exited with code " + status + " before it was ready");
    }
}
