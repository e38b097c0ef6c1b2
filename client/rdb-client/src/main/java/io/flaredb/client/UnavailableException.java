package io.flaredb.client;

import org.jspecify.annotations.Nullable;

/**
 * The operation could not complete before its deadline, or too many operations are in flight. It
 * had no effect and is safe to retry.
 */
public final class UnavailableException extends FlareDbException {
    private static final long serialVersionUID = 1;

    public UnavailableException(String message) {
        super(message, null);
    }

    public UnavailableException(String message, @Nullable Throwable cause) {
        super(message, cause);
    }

    @Override
    public UnavailableException withCallerStack() {
        return new UnavailableException(getMessage(), this);
    }
}
