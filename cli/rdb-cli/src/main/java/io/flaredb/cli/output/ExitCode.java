package io.flaredb.cli.output;

import io.flaredb.client.AccessDeniedException;
import io.flaredb.client.CorruptionException;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.UnavailableException;

/**
 * The exit status of a command. Scripts depend on these numbers, so their meanings never change.
 */
public enum ExitCode {
    /** The command succeeded. */
    OK(0, "ok"),
    /** The command failed for a reason that has no code of its own. */
    FAILED(1, "failed"),
    /** The command line is invalid. Nothing was changed. */
    USAGE(2, "usage"),
    /** A key was not at the expected version. Nothing was changed. */
    CONFLICT(3, "conflict"),
    /** The key does not exist, or the lease has ended. */
    NOT_FOUND(4, "not_found"),
    /**
     * The cluster did not respond within the timeout, or a health check failed. Nothing was
     * changed.
     */
    UNAVAILABLE(5, "unavailable"),
    /** A write was sent but no response arrived. It may or may not have been applied. */
    OUTCOME_UNKNOWN(6, "outcome_unknown"),
    /** Authentication, authorization or the TLS handshake failed. Nothing was changed. */
    ACCESS_DENIED(7, "access_denied"),
    /** A lock or a leadership was lost, or could not be renewed in time. */
    LOCK_LOST(8, "lock_lost"),
    /** Stdout was closed. Shells report the same status for a process that SIGPIPE terminates. */
    BROKEN_PIPE(141, "broken_pipe");

    private final int number;
    private final String jsonName;

    ExitCode(int number, String jsonName) {
        this.number = number;
        this.jsonName = jsonName;
    }

    public int number() {
        return number;
    }

    /** Returns the value of the {@code error} field in JSON error output. */
    public String jsonName() {
        return jsonName;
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
