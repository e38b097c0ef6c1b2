package io.flaredb.client.internal.recipe;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.watch.AsyncWatches;
import io.flaredb.client.watch.Watch;
import io.flaredb.client.watch.WatchEvent;
import io.flaredb.client.watch.WatchListener;
import io.flaredb.client.watch.WatchOptions;
import java.util.concurrent.CompletableFuture;

/**
 * Limits the memory of the lock queues that a store watches for its callers, who can write any keys
 * into them. It drops all values, which only a holder needs, and fails a watch that loads too many
 * keys. The {@link LockQueue} then chooses its window again.
 */
record BoundedLockWatches(AsyncWatches watches) implements AsyncWatches {
    /** Twice the size of the largest {@link QueueWindow}. */
    private static final int MAX_LOADED_KEYS = 512;

    @Override
    public CompletableFuture<Watch> watch(
            KeyRange range, WatchOptions options, WatchListener listener) {
        return watches.watch(range, options, new Filter(listener));
    }

    @Override
    public CompletableFuture<Watch> watch(Bytes key, WatchOptions options, WatchListener listener) {
        return watches.watch(key, options, new Filter(listener));
    }

    /** A watch calls its listener on one thread at a time. */
    private static final class Filter implements WatchListener {
        private final WatchListener listener;
        private int loadedKeys;

        Filter(WatchListener listener) {
            this.listener = listener;
        }

        @Override
        public void onEvent(WatchEvent event) {
            if (event instanceof WatchEvent.Synced) {
                loadedKeys = 0;
            }
            if (!(event instanceof WatchEvent.Put put)) {
                listener.onEvent(event);
            } else if (put.initial() && ++loadedKeys > MAX_LOADED_KEYS) {
                onError(
                        new UnavailableException(
                                "the watched part of the queue has too many keys"));
            } else {
                listener.onEvent(
                        new WatchEvent.Put(
                                put.key(),
                                put.version(),
                                Bytes.EMPTY,
                                put.initial(),
                                put.cursor()));
            }
        }

        @Override
        public void onError(Throwable error) {
            listener.onError(error);
        }
    }
}
