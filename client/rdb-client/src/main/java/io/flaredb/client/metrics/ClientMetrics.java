package io.flaredb.client.metrics;

/**
 * Receives the measurements of a client. {@link MicrometerMetrics} reports them to Micrometer.
 *
 * <p>An implementation must be thread-safe. Its methods run on network threads, and must not block.
 * An exception affects no operation; the client logs the first one.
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

    /**
     * A scan, count or batch get of CAS keys is being repeated, because writes have invalidated it.
     *
     * @param inSnapshot whether it falls back to a snapshot
     */
    default void readRepeated(boolean inSnapshot) {}

    /**
     * The client has changed its route to a server.
     *
     * @param relayed true if the new route leads through another server, and false if it is direct
     */
    default void routeChanged(boolean relayed) {}

    /** An automatically renewed lease has been lost. */
    default void leaseLost() {}

    /** A watch has been started. {@link #watchEnded} follows at most once. */
    default void watchStarted() {}

    /** A watch has been closed or has failed. */
    default void watchEnded() {}

    /**
     * A watch is delivering an event.
     *
     * @param resync whether the event reports that history was unavailable
     */
    default void watchEventDelivered(boolean resync) {}

    /** A watch has lost its stream to one region and is reconnecting. */
    default void watchDisconnected() {}
}
