package io.flaredb.cli.output;

/** Terminates a command with an exit code and a one-line message on stderr. */
public final class CommandException extends RuntimeException {
    private static final long serialVersionUID = 1;

    private final ExitCode exitCode;

    /**
     * @param message the text for the user, without the {@code flaredb:} prefix
     */
    public CommandException(ExitCode exitCode, String message) {
        super(message);
        this.exitCode = exitCode;
    }

    public ExitCode exitCode() {
        return exitCode;
    }
}
