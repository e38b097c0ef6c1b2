package io.flaredb.client.internal.watcher;

import io.flaredb.client.watch.WatchCursor;
import io.flaredb.client.watch.WatchListener;

/** A listener that can apply backpressure without blocking a thread. */
public interface WatchConsumer extends WatchListener {
    /**
     * Returns whether the consumer accepts an event. After it has returned false, the consumer must
     * call {@link RangeWatcher#resume} when that changes.
     */
    boolean isReady();

    /**
     * Reports that all events up to the cursor have been delivered. It is called when the watch is
     * established, and then after each response of a store.
     */
    default void onProgress(WatchCursor cursor) {}
}
