package io.flaredb.client.internal.watcher;

import io.flaredb.client.watch.Watch;
import io.flaredb.client.watch.WatchCursor;
import io.flaredb.client.watch.WatchListener;
import io.flaredb.net.flow.Deadline;
import java.util.concurrent.CompletableFuture;

/** A listener that can apply backpressure without blocking a thread. */
public interface WatchConsumer extends WatchListener {
    /**
     * Returns whether the consumer accepts an event. After it has returned false, the consumer must
     * call {@link Source#resume} when that changes.
     */
    boolean isReady();

    /**
     * Reports that all events up to the cursor have been delivered. It is called when the watch is
     * established, and then after each response of a store.
     */
    default void onProgress(WatchCursor cursor) {}

    /** The watcher that feeds a consumer. */
    interface Source extends Watch {
        /**
         * Completes when every region has accepted the watch, before the first callback. If it
         * fails, no callback follows.
         */
        CompletableFuture<Watch> start(Deadline deadline);

        /** Continues the delivery after {@link WatchConsumer#isReady} has become true. */
        void resume();
    }
}
