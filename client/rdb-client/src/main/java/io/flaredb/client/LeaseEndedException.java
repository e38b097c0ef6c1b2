package io.flaredb.client;

import org.jspecify.annotations.Nullable;

/**
 * The request names a lease that has expired, was revoked or never existed. The request had no
 * effect. An ended lease never returns, so grant a new one.
 */
public final class LeaseEndedException extends InvalidRequestException {
    private static final long serialVersionUID = 1;

    public LeaseEndedException(String message) {
        super(message);
    }

    private LeaseEndedException(String message, @Nullable Throwable cause) {
        super(message, cause);
    }

    @Override
    public LeaseEndedException withCallerStack() {
        return new LeaseEndedException(getMessage(), this);
    }
}
