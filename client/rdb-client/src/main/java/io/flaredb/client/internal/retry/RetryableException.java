package io.flaredb.client.internal.retry;

import org.jspecify.annotations.Nullable;

/**
 * Signals that an attempt failed and may be retried. Applications never receive it directly: {@link
 * RetryLoop} either retries or converts it into an {@link io.flaredb.client.UnavailableException}.
 */
public final class RetryableException extends RuntimeException {
    private static final long serialVersionUID = 1;

    private final long minDelayNanos;
    private final boolean withoutBackoff;

    public RetryableException(String message) {
        this(message, 0, null);
    }

    /** Creates an exception that requests a minimum delay before the next attempt. */
    public RetryableException(String message, long minDelayNanos, @Nullable Throwable cause) {
        this(message, minDelayNanos, false, cause);
    }

    private RetryableException(
            String message, long minDelayNanos, boolean withoutBackoff, @Nullable Throwable cause) {
        // no stack trace, because it is thrown frequently under load
        super(message, cause, false, false);
        this.minDelayNanos = minDelayNanos;
        this.withoutBackoff = withoutBackoff;
    }

    /**
     * Returns an exception that requests an immediate retry, for example after a redirect. The
     * retry loop still backs off after several consecutive immediate retries.
     */
    public static RetryableException withoutBackoff(String message) {
        return new RetryableException(message, 0, true, null);
    }

    /** Returns whether the next attempt should start without backoff. */
    public boolean skipsBackoff() {
        return withoutBackoff;
    }

    /** Returns the minimum delay before the next attempt. */
    public long minDelayNanos() {
        return minDelayNanos;
    }
}
