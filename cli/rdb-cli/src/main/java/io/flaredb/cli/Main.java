package io.flaredb.cli;

import io.flaredb.cli.command.Converters;
import io.flaredb.cli.logging.LogLevel;
import io.flaredb.cli.logging.Logging;
import io.flaredb.cli.output.CliEnvironment;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.UsageException;
import io.flaredb.rpc.RpcChannel;
import java.io.PrintWriter;
import java.nio.charset.StandardCharsets;
import java.util.function.Supplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import picocli.CommandLine;
import picocli.CommandLine.Model.ArgSpec;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.ParseResult;

/** The entry point of the {@code flaredb} command. */
public final class Main {
    private static final Pattern OUTPUT = Pattern.compile("(?:-o=?|--output=)(.+)");

    private Main() {}

    /** Runs one command and exits the JVM with its {@link ExitCode}. */
    public static void main(String[] args) {
        RpcChannel.disableJvmAddressCache();

        System.exit(run(CliEnvironment.ofProcess(), args));
    }

    /** Runs one command in the given environment and returns its exit code. */
    public static int run(CliEnvironment environment, String... args) {
        return execute(
                () -> {
                    // Off by default: a log would only duplicate the command's own error message.
                    Logging.configure(
                            LogLevel.ofEnvironment(environment.variables(), LogLevel.OFF),
                            environment.log());
                    return Subcommands.attachTo(new FlaredbCommand(environment), args);
                },
                environment,
                args);
    }

    /** Runs any command with the parsing rules, error reports and exit codes of {@code flaredb}. */
    public static int execute(
            Supplier<CommandLine> command, CliEnvironment environment, String... args) {
        ErrorReporter errors = new ErrorReporter(environment.err(), requestsJson(args));
        try {
            CommandLine line = configure(command.get(), environment, errors);
            int exitCode = line.execute(args);
            if (exitCode == ExitCode.OK.number()) {
                environment.out().finish(); // picocli does not check its own writes
                if (isAmbiguousHelpRequest(line.getParseResult())) {
                    return errors.ambiguousHelpRequest();
                }
            }
            return exitCode;
        } catch (RuntimeException | Error e) { // picocli handles only exceptions from commands
            return errors.execution(e);
        } finally {
            environment.out().flush();
        }
    }

    /**
     * Detects a help option next to real arguments. A script that passes "-h" as a value must not
     * see exit code 0.
     */
    private static boolean isAmbiguousHelpRequest(ParseResult parsed) {
        ParseResult last = parsed;
        while (last.hasSubcommand()) {
            last = last.subcommand();
        }
        return last.isUsageHelpRequested()
                && (!last.matchedPositionals().isEmpty()
                        || last.hasMatchedOption("--expect")
                        || last.matchedOptions().stream().anyMatch(ArgSpec::required));
    }

    static CommandLine withParsingRules(CommandLine command) {
        return Converters.install(command)
                .setExpandAtFiles(false) // a key may start with @
                .setPosixClusteredShortOptionsAllowed(false);
    }

    private static CommandLine configure(
            CommandLine command, CliEnvironment environment, ErrorReporter errors) {
        return withParsingRules(command)
                .setOut(new PrintWriter(environment.out(), true, StandardCharsets.UTF_8))
                .setErr(new PrintWriter(environment.err(), true, StandardCharsets.UTF_8))
                .setParameterExceptionHandler((failure, given) -> errors.usage(failure))
                .setExecutionExceptionHandler((failure, line, parsed) ->
                        failure instanceof UsageException
                                ? errors.usage(new ParameterException(line, failure.getMessage()))
                                : errors.execution(failure));
    }

    /**
     * Returns whether to report errors as JSON. The last output option wins. Scans the raw
     * arguments, because parsing them may be what fails.
     */
    private static boolean requestsJson(String[] args) {
        boolean json = false;
        for (int i = 0; i < args.length && !args[i].equals("--"); i++) {
            Matcher output = OUTPUT.matcher(args[i]);
            if (output.matches()) {
                json = output.group(1).equals("json");
            } else if (args[i].matches("-o|--output") && i + 1 < args.length) {
                json = args[i + 1].equals("json");
            }
        }
        return json;
    }
}
