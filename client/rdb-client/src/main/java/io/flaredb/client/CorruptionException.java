package io.flaredb.client;

import org.jspecify.annotations.Nullable;

/**
 * Data is corrupt or a server violated an invariant, for example by returning a malformed response
 * or a timestamp that does not increase. Also thrown after a disk failure has stopped an embedded
 * store. Do not retry; alert an operator.
 */
public final class CorruptionException extends FlareDbException {
    private static final long serialVersionUID = 1;

    public CorruptionException(String message) {
        super(message, null);
    }

    public CorruptionException(String message, @Nullable Throwable cause) {
        super(message, cause);
    }

    @Override
    public CorruptionException withCallerStack() {
        return new CorruptionException(getMessage(), this);
    }
}
