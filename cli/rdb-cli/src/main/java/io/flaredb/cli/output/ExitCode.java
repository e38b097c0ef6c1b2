package io.flaredb.cli.output;

import io.flaredb.client.AccessDeniedException;
import io.flaredb.client.CorruptionException;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.UnavailableException;
import java.util.Locale;

/**
 * The exit status of a command. Scripts depend on these numbers, so their meanings never change.
 */
public enum ExitCode {
    /** The command succeeded. */
    OK(0),
    /** The command failed for a reason that has no code of its own. */
    FAILED(1),
    /** The command line is invalid. Nothing was changed. */
    USAGE(2),
    /** A key was not at the expected version. Nothing was changed. */
    CONFLICT(3),
    /** The key does not exist, or the lease has ended. */
    NOT_FOUND(4),
    /**
     * The cluster did not respond within the timeout, or a health check failed. Nothing was
     * changed.
     */
    UNAVAILABLE(5),
    /** A write was sent but no response arrived. It may or may not have been applied. */
    OUTCOME_UNKNOWN(6),
    /** Authentication, authorization or the TLS handshake failed. Nothing was changed. */
    ACCESS_DENIED(7),
    /** A lock or a leadership was lost, or could not be renewed in time. */
    LOCK_LOST(8),
    /** Stdout was closed. Shells report the same status for a process that SIGPIPE terminates. */
    BROKEN_PIPE(141);

    private final int number;

    ExitCode(int number) {
        this.number = number;
    }

    public int number() {
        return number;
    }

    /** Returns the value of the {@code error} field in JSON error output. */
    public String jsonName() {
        return name().toLowerCase(Locale.ROOT);
    }

    /** Returns the exit code for an error of the client. */
    public static ExitCode of(FlareDbException failure) {
        return switch (failure) { // no default: each new exception type needs an exit code
            case InvalidRequestException e -> USAGE;
            case RequestRejectedException e -> FAILED;
            case AccessDeniedException e -> ACCESS_DENIED;
            case CorruptionException e -> FAILED;
            case UnavailableException e -> UNAVAILABLE;
            case OutcomeUnknownException e -> OUTCOME_UNKNOWN;
        };
    }
}
