package io.flaredb.server.watch;

import java.time.Duration;

/**
 * The memory, count and time limits for the watches of a store. All values must be positive.
 *
 * @param historyBytes the heap for the recent changes of all watched regions. A watcher that falls
 *     further behind receives a resync.
 * @param maxWatches the maximum number of watches. A watch counts once for each of its regions that
 *     the store leads. One authenticated user may have half of them.
 * @param maxUnsentBytes the maximum total size of large responses that clients have not read yet
 * @param progressInterval the time after which an idle watch receives its position
 * @param stallTimeout how long a stream may hold an unsent response while memory is short
 */
public record WatchLimits(
        long historyBytes,
        int maxWatches,
        long maxUnsentBytes,
        Duration progressInterval,
        Duration stallTimeout) {

    public static final WatchLimits DEFAULT =
            new WatchLimits(
                    Math.min(64L << 20, Runtime.getRuntime().maxMemory() / 8),
                    40_000,
                    Runtime.getRuntime().maxMemory() / 8,
                    Duration.ofSeconds(2),
                    Duration.ofSeconds(5));

    public WatchLimits {
        requirePositive("watch-history-size", historyBytes);
        requirePositive("max-watches", maxWatches);
        requirePositive("the limit on unsent watch responses", maxUnsentBytes);
        requirePositive("the watch progress interval", progressInterval.toMillis());
        requirePositive("the watch stall timeout", stallTimeout.toMillis());
    }

    private static void requirePositive(String name, long value) {
        if (value <= 0) {
            throw new IllegalArgumentException(name + " is " + value + "; it must be at least 1");
        }
    }

    public WatchLimits withHistoryBytes(long value) {
        return new WatchLimits(value, maxWatches, maxUnsentBytes, progressInterval, stallTimeout);
    }

    public WatchLimits withMaxWatches(int value) {
        return new WatchLimits(historyBytes, value, maxUnsentBytes, progressInterval, stallTimeout);
    }

    /** Returns the share of {@link #maxWatches} that one authenticated user may have. */
    public int maxWatchesPerUser() {
        return Math.ceilDiv(maxWatches, 2);
    }
}
