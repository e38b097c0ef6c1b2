package io.flaredb.cli;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.flaredb.cli.output.CliEnvironment;
import io.flaredb.cli.output.StdoutWriter;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.OutputStream;
import java.io.PrintStream;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/** The exit code and output of one {@code flaredb} invocation in this process. */
public record CliRun(int exitCode, String out, String err) {
    /** Replaces the default of {@code --timeout}, which a busy machine can exceed. */
    static final Duration STANDARD_TIMEOUT = Duration.ofSeconds(25);

    /** Runs {@code flaredb} with empty stdin and no environment variables. */
    public static CliRun flaredb(String... args) {
        return flaredb(Map.of(), new byte[0], args);
    }

    public static CliRun flaredb(Map<String, String> env, byte[] stdin, String... args) {
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        CliRun run = writingTo(out, env, stdin, STANDARD_TIMEOUT, args);
        return new CliRun(run.exitCode(), out.toString(UTF_8), run.err());
    }

    /** Runs {@code flaredb} with the given stdout, whose content is not captured. */
    public static CliRun writingTo(OutputStream out, Map<String, String> env, String... args) {
        return writingTo(out, env, new byte[0], STANDARD_TIMEOUT, args);
    }

    /** Runs {@code flaredb} with another default of {@code --timeout}, and discards its stdout. */
    public static CliRun withStandardTimeout(Duration timeout, String... args) {
        return writingTo(OutputStream.nullOutputStream(), Map.of(), new byte[0], timeout, args);
    }

    private static CliRun writingTo(
            OutputStream out,
            Map<String, String> env,
            byte[] stdin,
            Duration standardTimeout,
            String... args) {
        ByteArrayOutputStream err = new ByteArrayOutputStream();
        CliEnvironment environment =
                new CliEnvironment(
                        new ByteArrayInputStream(stdin),
                        new StdoutWriter(out),
                        new PrintStream(err, true, UTF_8),
                        // The log would contain the events of concurrent tests.
                        new PrintStream(OutputStream.nullOutputStream(), true, UTF_8),
                        env,
                        standardTimeout,
                        /* ownsProcess= */ false);
        int exitCode = Main.run(environment, args);
        return new CliRun(exitCode, "", err.toString(UTF_8));
    }

    /** Runs {@code flaredb} with space-separated arguments, followed by further arguments. */
    public static CliRun words(String words, String... more) {
        List<String> args = new ArrayList<>(List.of(words.split(" ")));
        args.addAll(List.of(more));
        return flaredb(args.toArray(String[]::new));
    }
}
