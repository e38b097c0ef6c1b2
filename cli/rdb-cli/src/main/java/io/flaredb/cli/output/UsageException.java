package io.flaredb.cli.output;

/** Reports invalid arguments. The report refers the user to the help of the running command. */
public final class UsageException extends RuntimeException {
    private static final long serialVersionUID = 1;

    public UsageException(String message) {
        super(message);
    }

    public UsageException(String message, Throwable cause) {
        super(message, cause);
    }
}
