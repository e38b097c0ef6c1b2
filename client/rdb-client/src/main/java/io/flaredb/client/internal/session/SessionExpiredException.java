package io.flaredb.client.internal.session;

/**
 * Signals that a region no longer has the deduplication record for a request ID. Internal to the
 * client.
 */
public final class SessionExpiredException extends RuntimeException {
    private static final long serialVersionUID = 1;

    private final long minSessionStartMs;

    /**
     * Creates the exception.
     *
     * @param minSessionStartMs the earliest start time at which the region accepts a new session
     */
    public SessionExpiredException(String message, long minSessionStartMs) {
        super(message, null, false, false);
        this.minSessionStartMs = minSessionStartMs;
    }

    public long minSessionStartMs() {
        return minSessionStartMs;
    }
}
