package io.flaredb.client;

import org.jspecify.annotations.Nullable;

/**
 * The request was understood and refused, for example because the store's disk is full, the
 * placement driver belongs to another cluster, or the client is closed. It surely had no effect; it
 * is worth repeating only once the reason in the message is gone.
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
