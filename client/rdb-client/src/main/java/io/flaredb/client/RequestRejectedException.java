package io.flaredb.client;

import org.jspecify.annotations.Nullable;

/**
 * A valid request was rejected, for example because the store's disk is full, the placement driver
 * belongs to another cluster, or the client is closed. The request had no effect. Retry it only
 * after fixing the cause that the message names.
 */
public final class RequestRejectedException extends FlareDbException {
    private static final long serialVersionUID = 1;

    public RequestRejectedException(String message) {
        super(message, null);
    }

    public RequestRejectedException(String message, @Nullable Throwable cause) {
        super(message, cause);
    }

    @Override
    public RequestRejectedException withCallerStack() {
        return new RequestRejectedException(getMessage(), this);
    }
}
