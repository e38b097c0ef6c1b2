package io.flaredb.server.watch;

import io.flaredb.proto.limit.ProtocolTimeouts;
import io.flaredb.runtime.HeapBudget;
import java.time.Duration;

/**
 * The size, count and time limits for the watches of a store. All values must be positive.
 *
 * @param historyBytes the maximum size of the stored changes of all watched regions. A store uses
 *     at most a tenth of its disk for them.
 * @param historyAge how long a change is stored
 * @param maxWatches the maximum number of watches. A watch counts once for each of its regions that
 *     the store leads. One authenticated user may have half of them.
 * @param maxUnsentBytes the maximum total size of large responses that clients have not read yet
 * @param progressInterval the time after which an idle watch receives its position
 * @param stallTimeout how long a stream may hold an unsent response while memory is short
 */
public record WatchLimits(
        long historyBytes,
        Duration historyAge,
        int maxWatches,
        long maxUnsentBytes,
        Duration progressInterval,
        Duration stallTimeout) {

    private static final int BYTES_PER_SLOT = 512;

    public static final WatchLimits DEFAULT =
            new WatchLimits(
                    1L << 30,
                    Duration.ofHours(1),
                    40_000,
                    HeapBudget.UNSENT_EVENTS.bytes(),
                    ProtocolTimeouts.WATCH_PROGRESS,
                    Duration.ofSeconds(5));

    public WatchLimits {
        requirePositive("watch-history-size", historyBytes);
        requirePositive("watch-history-age", historyAge.toMillis());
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
        return new WatchLimits(
                value, historyAge, maxWatches, maxUnsentBytes, progressInterval, stallTimeout);
    }

    public WatchLimits withHistoryAge(Duration value) {
        return new WatchLimits(
                historyBytes, value, maxWatches, maxUnsentBytes, progressInterval, stallTimeout);
    }

    public WatchLimits withMaxWatches(int value) {
        return new WatchLimits(
                historyBytes, historyAge, value, maxUnsentBytes, progressInterval, stallTimeout);
    }

    /**
     * Returns how often a watch counts against {@link #maxWatches}, given the size of the keys that
     * it retains.
     */
    public int slotsOf(int keyBytes) {
        return Math.min(1 + keyBytes / BYTES_PER_SLOT, maxWatchesPerUser());
    }

    /** Returns the share of {@link #maxWatches} that one authenticated user may have. */
    public int maxWatchesPerUser() {
        return Math.ceilDiv(maxWatches, 2);
    }
}
