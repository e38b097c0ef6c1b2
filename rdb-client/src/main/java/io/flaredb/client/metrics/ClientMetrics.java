package io.flaredb.client.metrics;

/**
 * Receives the measurements of a client. {@link MicrometerMetrics} reports them to Micrometer.
 *
 * <p>An implementation must be thread-safe. Its methods run on network threads, and must neither
 * block nor throw.
 */
public interface ClientMetrics {
    /** Discards all measurements. A client with this instance does not read the clock for them. */
    ClientMetrics NONE = new ClientMetrics() {};

    /** An operation has started. {@link #operationCompleted} follows exactly once. */
    default void operationStarted() {}

    /**
     * An operation has completed.
     *
     * @param operation one of a fixed set of names, such as {@code cas_put}
     * @param result one of a fixed set of names, such as {@code ok} or {@code unavailable}
     * @param nanos the duration, including all retries
     */
    default void operationCompleted(String operation, String result, long nanos) {}

    /** A request to a store or to the placement driver is being retried or hedged. */
    default void requestRetried() {}
}
