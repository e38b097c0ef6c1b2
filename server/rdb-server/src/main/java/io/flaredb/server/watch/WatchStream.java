package io.flaredb.server.watch;

/** The handle with which a transport controls one watch of a region. Thread-safe. Never blocks. */
public interface WatchStream {
    /** Reports that {@link WatchSink#isReady} may have become true. */
    void onReady();

    /**
     * Ends the watch and releases its resources. The transport must call it when the client has
     * cancelled. The sink may still receive calls for a short time. Idempotent.
     */
    void cancel();
}
