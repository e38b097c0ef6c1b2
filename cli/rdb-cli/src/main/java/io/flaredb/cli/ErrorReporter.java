package io.flaredb.cli;

import io.flaredb.cli.command.CommandGroup;
import io.flaredb.cli.output.CommandException;
import io.flaredb.cli.output.Diagnostics;
import io.flaredb.cli.output.Encoding;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.JsonFormat;
import io.flaredb.client.FlareDbException;
import io.flaredb.pd.PlacementDriverException;
import io.flaredb.rpc.CannotListenException;
import io.flaredb.rpc.address.AdvertisedAddressException;
import io.flaredb.server.placement.PdException;
import io.flaredb.storage.StorageException;
import java.io.PrintStream;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.stream.Stream;
import org.slf4j.LoggerFactory;
import picocli.CommandLine;
import picocli.CommandLine.MissingParameterException;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.UnmatchedArgumentException;

/**
 * Reports a command's failure on stderr, as one line of text or one JSON object, and selects the
 * exit code.
 */
final class ErrorReporter {
    private static final String DASH_HINT = "put -- before a key or value that starts with a dash";

    private static final String ENCODING_HINT =
            "use --encoding hex or base64 for a key or value that starts with a dash";

    private static final String FILE_HINT = "put ./ before a file name that starts with a dash";

    private final PrintStream err;
    private final boolean json;

    ErrorReporter(PrintStream err, boolean json) {
        this.err = err;
        this.json = json;
    }

    record ErrorJson(String error, String message) {}

    /** Reports an invalid command line. */
    int usage(ParameterException failure) {
        String command = failure.getCommandLine().getCommandSpec().qualifiedName();
        return report(ExitCode.USAGE, usageMessage(failure) + " (see " + command + " --help)");
    }

    /** Reports a help option that may have been meant as a key or value. */
    int ambiguousHelpRequest() {
        return report(
                ExitCode.USAGE,
                "help was requested, so the command was not run; put -- before a key or value that"
                        + " starts with a dash");
    }

    /** Reports a failure during the execution of a command. */
    int execution(Throwable failure) {
        LoggerFactory.getLogger(ErrorReporter.class).debug("the command failed", failure);
        return switch (failure) {
            case FlareDbException e -> report(ExitCode.of(e), message(e));
            case CommandException e when e.exitCode() == ExitCode.BROKEN_PIPE ->
                    e.exitCode().number(); // exit silently, as on SIGPIPE
            case CommandException e -> report(e.exitCode(), message(e));
            case Encoding.NotUtf8Exception e -> report(ExitCode.FAILED, message(e));
            case CannotListenException e -> report(ExitCode.FAILED, message(e));
            case AdvertisedAddressException e -> report(ExitCode.FAILED, message(e));
            case PlacementDriverException e -> report(ExitCode.FAILED, message(e));
            case StorageException e -> report(ExitCode.FAILED, message(e));
            case PdException e ->
                    report(e.isRetryable() ? ExitCode.UNAVAILABLE : ExitCode.FAILED, message(e));
            case OutOfMemoryError e when message(e).contains("native thread") ->
                    report(
                            ExitCode.FAILED,
                            "cannot create a thread; check ulimit -u and the container's limits: "
                                    + message(e));
            case OutOfMemoryError e ->
                    report(
                            ExitCode.FAILED,
                            "out of memory; request fewer entries or increase the heap, for example"
                                    + " with FLAREDB_CLI_JAVA_OPTS=-Xmx4g");
            // Unexpected, so the message includes the exception's class.
            default -> report(ExitCode.FAILED, "internal error: " + failure);
        };
    }

    private int report(ExitCode exitCode, String message) {
        if (json) {
            ErrorJson error = new ErrorJson(exitCode.jsonName(), message);
            err.print(new JsonFormat(Encoding.UTF8).format(error) + '\n');
            err.flush();
        } else {
            Diagnostics.print(err, message);
        }
        return exitCode.number();
    }

    /** Returns picocli's message, or a clearer one where picocli describes its own parser state. */
    private static String usageMessage(ParameterException failure) {
        CommandSpec command = failure.getCommandLine().getCommandSpec();
        if (failure instanceof UnmatchedArgumentException unmatched) {
            String argument = unmatched.getUnmatched().getFirst();
            return unmatched.isUnknownOption()
                    ? unknownOption(argument, command)
                    : unknownCommand(argument, command);
        }
        if (failure instanceof MissingParameterException missing) {
            for (String argument : missing.getCommandLine().getUnmatchedArguments()) {
                if (argument.startsWith("-")) { // probably meant as the missing value
                    return unknownOption(argument, command);
                }
            }
            CommandLine group = missing.getCommandLine().getParent();
            if (group != null
                    && !group.getUnmatchedArguments().isEmpty()) { // before the subcommand
                String argument = group.getUnmatchedArguments().getFirst();
                return isOption(argument, command)
                        ? "option '%s' must come after '%s'".formatted(argument, command.name())
                        : unknownCommand(argument, group.getCommandSpec());
            }
        }
        String message =
                message(failure)
                        .replaceFirst("positional parameter at index \\S+ \\((.+?)\\)", "$1");
        if (message.startsWith("Expected ") && message.contains("but found '-")) {
            // Suggesting -- would not help: it also ends an option's parameters.
            message += "; " + (message.contains("-file'") ? FILE_HINT : ENCODING_HINT);
        }
        // Start picocli's sentences in lower case, like all other messages.
        return message.matches("(Missing|Invalid|Expected) .*")
                ? Character.toLowerCase(message.charAt(0)) + message.substring(1)
                : message;
    }

    private static boolean isOption(String argument, CommandSpec command) {
        return command.optionsMap().containsKey(argument.split("=", 2)[0]);
    }

    private static String unknownOption(String argument, CommandSpec command) {
        if (isOption(argument, command)) {
            return "option '" + argument + "' must come before --";
        }
        String unknown = "unknown option '" + argument + "'";
        // An argument with a single dash is more likely a key or value than a mistyped option.
        if (argument.startsWith("--")) {
            // picocli suggests every option with the same first two letters, in no useful order.
            List<String> similar =
                    suggestions(argument, command).stream()
                            .sorted(
                                    Comparator.comparingInt(
                                            name -> Math.abs(name.length() - argument.length())))
                            .toList();
            if (!similar.isEmpty()) {
                return unknown + "; did you mean " + String.join(" or ", similar) + "?";
            }
        }
        return command.positionalParameters().isEmpty() ? unknown : unknown + "; " + DASH_HINT;
    }

    private static String unknownCommand(String argument, CommandSpec group) {
        List<String> commands = CommandGroup.commandsOf(group);
        if (commands.isEmpty()) {
            return "unexpected argument '" + argument + "'";
        }
        List<String> nested =
                Stream.of("cas", "raw")
                        .map(group.subcommands()::get)
                        .filter(Objects::nonNull)
                        .filter(space -> space.getSubcommands().containsKey(argument))
                        .map(space -> "'" + space.getCommandName() + " " + argument + "'")
                        .toList();
        if (!nested.isEmpty()) {
            return "unknown command '%s'; did you mean %s?"
                    .formatted(argument, String.join(" or ", nested));
        }
        // picocli suggests any name that shares a letter pair, so the full list is always shown
        // too.
        List<String> similar = suggestions(argument, group);
        return "unknown command '%s'; %s one of %s"
                .formatted(
                        argument,
                        similar.isEmpty()
                                ? "expected"
                                : "did you mean " + similar.getFirst() + "? Expected",
                        String.join(", ", commands));
    }

    private static List<String> suggestions(String argument, CommandSpec command) {
        return new UnmatchedArgumentException(command.commandLine(), List.of(argument))
                .getSuggestions();
    }

    private static String message(Throwable failure) {
        String message = failure.getMessage();
        return message == null ? failure.toString() : message;
    }
}
