package io.flaredb.server.control;

import org.jspecify.annotations.Nullable;

/**
 * Indicates that a configuration change or leadership transfer started but did not succeed. It is
 * safe to retry. The message is one line for the user.
 */
public final class ChangeFailedException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    public ChangeFailedException(String message, @Nullable Throwable cause) {
        super(message, cause);
    }
}
