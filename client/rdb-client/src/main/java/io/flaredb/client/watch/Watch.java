package io.flaredb.client.watch;

/** A handle to an established watch. */
public interface Watch extends AutoCloseable {
    /**
     * Returns the position after the last event for which the listener has returned. The position
     * also advances while only other keys change, so it is a better resume point than the cursor of
     * an old event. Remains available after the watch has ended.
     */
    WatchCursor cursor();

    /**
     * Ends the watch. Does not wait for a callback that is already being delivered; no other
     * callback follows. Idempotent, and may be called from the listener.
     */
    @Override
    void close();
}
