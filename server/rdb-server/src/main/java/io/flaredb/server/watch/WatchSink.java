package io.flaredb.server.watch;

import io.flaredb.server.request.RequestFailure;

/**
 * The transport of one watch, with responses of type {@code R}. The store calls it from one thread
 * at a time, possibly before {@code WatchHandler.open} returns. No method may block, because all
 * watches of the store share that thread.
 */
public interface WatchSink<R> {
    /**
     * Returns whether the transport has passed on all responses and accepts another one. After it
     * has returned false, the transport must call {@link WatchStream#onReady} when that changes.
     */
    boolean isReady();

    /** Sends a response. The last responses of a stream may be sent while it is not ready. */
    void send(R response);

    /** Ends the stream after a response with a region error or with {@code history_lost}. */
    void complete();

    /** Ends the stream with an error. */
    void fail(RequestFailure failure);

    /**
     * Ends a stalled stream and discards its unsent responses, because the store needs their
     * memory. The client may resume from the last position that it has received.
     */
    void reset();
}
