package io.flaredb.pd.tso;

import org.jspecify.annotations.Nullable;

/**
 * Thrown when timestamps cannot be allocated because the disk is stalled or failing, or the oracle
 * is closed. Nothing was allocated, and a later retry may succeed.
 */
public final class TimestampsUnavailableException extends RuntimeException {
    // The stack trace is omitted because every request throws this while the disk is stalled.
    TimestampsUnavailableException(String message, @Nullable Throwable cause) {
        super(message, cause, false, false);
    }
}
