package io.flaredb.cli.logging;

import io.flaredb.cli.command.Converters;
import io.flaredb.cli.output.CommandException;
import io.flaredb.cli.output.ExitCode;
import java.util.Map;
import picocli.CommandLine.TypeConversionException;

/** The verbosity of the log that a process writes to stderr. */
public enum LogLevel {
    /** No log. The error that terminates a command is still printed. */
    OFF,
    /** Failures that require an operator's action. */
    ERROR,
    /** Also abnormal conditions that the process tolerates. */
    WARN,
    /** Also routine events, such as leader changes and repairs. */
    INFO,
    /** All events, with stack traces. */
    DEBUG;

    private static final String VARIABLE = "FLAREDB_LOG_LEVEL";

    /**
     * Returns the level in {@code FLAREDB_LOG_LEVEL}, or the default if the variable is unset or
     * empty.
     *
     * @throws CommandException if the value is not a log level
     */
    public static LogLevel ofEnvironment(Map<String, String> variables, LogLevel defaultLevel) {
        String text = variables.getOrDefault(VARIABLE, "");
        if (text.isEmpty()) {
            return defaultLevel;
        }
        try {
            return new Converters.Choice<>(values()).convert(text);
        } catch (TypeConversionException e) {
            throw new CommandException(
                    ExitCode.USAGE, "invalid value for " + VARIABLE + ": " + e.getMessage());
        }
    }
}
