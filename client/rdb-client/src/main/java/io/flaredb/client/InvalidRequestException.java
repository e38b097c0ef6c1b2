package io.flaredb.client;

import org.jspecify.annotations.Nullable;

/**
 * The request is invalid, for example because a key is empty or too long, or because an increment
 * does not fit the key's value. It had no effect, and a retry would fail in the same way.
 */
public non-sealed class InvalidRequestException extends FlareDbException {
    private static final long serialVersionUID = 1;

    public InvalidRequestException(String message) {
        super(message, null);
    }

    public InvalidRequestException(String message, @Nullable Throwable cause) {
        super(message, cause);
    }

    @Override
    public InvalidRequestException withCallerStack() {
        return new InvalidRequestException(getMessage(), this);
    }
}
