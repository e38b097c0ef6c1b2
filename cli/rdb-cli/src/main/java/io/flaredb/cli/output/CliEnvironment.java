package io.flaredb.cli.output;

import com.google.common.base.Strings;
import java.io.FileDescriptor;
import java.io.FileInputStream;
import java.io.FileOutputStream;
import java.io.InputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import picocli.CommandLine.Model.CommandSpec;

/**
 * The standard streams and environment variables of one command invocation. Tests supply their own.
 *
 * @param in the source of {@code --value-file -}
 * @param out receives results
 * @param err receives diagnostics, in UTF-8
 * @param log receives the log of the whole process, which includes the events of other invocations
 *     that run in it
 * @param standardTimeout the timeout of a request, unless the command or the user chooses another
 * @param ownsProcess whether the invocation is alone in its process
 */
public record CliEnvironment(
        InputStream in,
        StdoutWriter out,
        PrintStream err,
        PrintStream log,
        Map<String, String> variables,
        Duration standardTimeout,
        boolean ownsProcess) {
    private static final Duration STANDARD_TIMEOUT = Duration.ofSeconds(5);
    private static final String CALLER_PREFIX = "FLAREDB_CALLER_";

    /** Creates the environment of an invocation that shares its process. */
    public CliEnvironment(
            InputStream in,
            StdoutWriter out,
            PrintStream err,
            PrintStream log,
            Map<String, String> variables) {
        this(in, out, err, log, variables, STANDARD_TIMEOUT, false);
    }

    /** Implemented by the root command, so that every subcommand can find the environment. */
    public interface Provider {
        CliEnvironment environment();
    }

    /** Returns the environment of the invocation that the command belongs to. */
    public static CliEnvironment of(CommandSpec command) {
        return ((Provider) command.root().userObject()).environment();
    }

    /**
     * Undoes the changes of {@code bin/flaredb}, which keeps the caller's value of each changed
     * variable under a prefix. An empty value means that the variable was not set.
     */
    public static void restoreCallersVariables(Map<String, String> variables) {
        for (String saved : List.copyOf(variables.keySet())) {
            if (saved.startsWith(CALLER_PREFIX)) {
                String value = variables.remove(saved);
                variables.compute(
                        saved.substring(CALLER_PREFIX.length()),
                        (_, _) -> Strings.emptyToNull(value));
            }
        }
    }

    /** Returns the environment of this process. Stdout is buffered until it is flushed. */
    public static CliEnvironment ofProcess() {
        PrintStream stderr =
                new PrintStream(
                        new FileOutputStream(FileDescriptor.err), true, StandardCharsets.UTF_8);
        return new CliEnvironment(
                new FileInputStream(FileDescriptor.in),
                new StdoutWriter(new FileOutputStream(FileDescriptor.out)),
                stderr,
                stderr,
                System.getenv(),
                STANDARD_TIMEOUT,
                true);
    }
}
