package io.flaredb.etcd.watch;

import io.flaredb.bytes.internal.HeapBudget;
import java.time.Duration;

/**
 * The limits for the watches of one key space, in addition to the store's {@link
 * io.flaredb.server.watch.WatchLimits}.
 *
 * @param pageBytes the size at which a page of history ends
 * @param cacheBytes the memory for the newest events
 * @param maxRevisionBytes the memory for one revision of a watcher that has not asked for
 *     fragments. A larger revision is fragmented anyway.
 * @param progressInterval how often an idle watcher with {@code progress_notify} is notified
 */
public record EtcdWatchLimits(
        int pageBytes, long cacheBytes, long maxRevisionBytes, Duration progressInterval) {
    public static final EtcdWatchLimits DEFAULT =
            new EtcdWatchLimits(
                    512 << 10,
                    HeapBudget.HISTORY_CACHE.bytes() / 2,
                    Math.min(1L << 30, 4 * HeapBudget.UNSENT_EVENTS.bytes()),
                    Duration.ofSeconds(5));
}
