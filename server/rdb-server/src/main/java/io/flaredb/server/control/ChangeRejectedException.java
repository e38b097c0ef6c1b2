package io.flaredb.server.control;

import org.jspecify.annotations.Nullable;

/**
 * Indicates that a configuration change or leadership transfer was rejected before it started, so
 * the region is unchanged. The message is one line for the user and gives the reason.
 */
public final class ChangeRejectedException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    public ChangeRejectedException(String message) {
        super(message);
    }

    public ChangeRejectedException(String message, @Nullable Throwable cause) {
        super(message, cause);
    }
}
