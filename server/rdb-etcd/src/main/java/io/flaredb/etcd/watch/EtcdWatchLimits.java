package io.flaredb.etcd.watch;

import io.flaredb.rpc.memory.MemoryBudget;
import io.flaredb.runtime.HeapBudget;
import java.time.Duration;

/**
 * The limits for the watches of one key space, in addition to the store's {@link
 * io.flaredb.server.watch.WatchLimits}.
 *
 * @param pageBytes the size at which a page of history ends
 * @param eventCaches the memory for the newest events, which key spaces may share
 * @param maxRevisionBytes the memory for one revision of a watcher that has not asked for
 *     fragments. A larger revision is fragmented anyway.
 * @param progressInterval how often an idle watcher with {@code progress_notify} is notified
 */
public record EtcdWatchLimits(
        int pageBytes, MemoryBudget eventCaches, long maxRevisionBytes, Duration progressInterval) {
    public static final EtcdWatchLimits DEFAULT =
            new EtcdWatchLimits(
                    512 << 10,
                    new MemoryBudget(HeapBudget.ETCD_EVENT_CACHES),
                    HeapBudget.ETCD_LARGE_REQUESTS.bytes(),
                    Duration.ofSeconds(5));

    /** Creates the limits for a key space that has its own cache of this size. */
    public EtcdWatchLimits(
            int pageBytes, long cacheBytes, long maxRevisionBytes, Duration progressInterval) {
        this(
                pageBytes,
                new MemoryBudget(HeapBudget.ETCD_EVENT_CACHES, 2 * cacheBytes),
                maxRevisionBytes,
                progressInterval);
    }
}
