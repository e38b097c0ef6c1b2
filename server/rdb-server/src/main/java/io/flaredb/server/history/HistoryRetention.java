package io.flaredb.server.history;

import io.flaredb.rpc.logging.LogRateLimiter;
import io.flaredb.rpc.monitor.MetricGroup;
import io.flaredb.rpc.time.TaskScheduler;
import io.flaredb.runtime.HeapBudget;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.datadir.DiskSpaceMonitor;
import io.micrometer.core.instrument.Counter;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Trims the change histories of a store by age and total size, and empties them when the disk is
 * nearly full. The largest histories are trimmed first, so a busy region cannot take an equal share
 * away from a quiet one. The thread starts with the first watched region. Thread-safe.
 */
public final class HistoryRetention implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(HistoryRetention.class);
    private static final long TICK_MILLIS = 200;

    /** The histories take at most the disk capacity divided by this number. */
    private static final int DISK_DIVISOR = 10;

    /** A trim can cause a flush and a compaction, so it removes an eighth of a limit at once. */
    private static final int STEP_DIVISOR = 8;

    private final DiskSpaceMonitor disk;
    private final long maxBytes;
    private final long maxAgeMillis;
    private final LongSupplier wallMillis;
    private final MetricGroup metrics;
    private final Consumer<Throwable> onCorruption;
    private final Counter trimmedByAge;
    private final Counter trimmedBySize;
    private final Counter trimmedByDisk;
    private final HistoryCacheBudget cacheBudget;
    private final Set<ChangeHistory> histories = ConcurrentHashMap.newKeySet();
    private final LogRateLimiter failureLog = new LogRateLimiter();
    private final LogRateLimiter diskLog = new LogRateLimiter();
    private final ScheduledExecutorService thread;
    private boolean started; // guarded by this

    /**
     * Creates the retention of a store, which must be closed before the storage engine.
     *
     * @param maxBytes the maximum uncompressed size of all histories
     * @param metrics closed with this object
     */
    public HistoryRetention(
            TaskScheduler scheduler,
            DiskSpaceMonitor disk,
            long maxBytes,
            Duration maxAge,
            LongSupplier wallMillis,
            MetricGroup metrics,
            Consumer<Throwable> onCorruption) {
        this.thread = scheduler.newSerialExecutor("history-retention");
        this.disk = disk;
        this.maxBytes = Math.min(maxBytes, disk.diskBytes() / DISK_DIVISOR);
        this.maxAgeMillis = maxAge.toMillis();
        this.wallMillis = wallMillis;
        this.metrics = metrics;
        this.onCorruption = onCorruption;
        this.cacheBudget =
                new HistoryCacheBudget(Math.min(maxBytes, HeapBudget.HISTORY_CACHE.bytes()));
        this.trimmedByAge = trimCounter(metrics, "age");
        this.trimmedBySize = trimCounter(metrics, "size");
        this.trimmedByDisk = trimCounter(metrics, "disk");
        metrics.gauge(
                "flaredb.watch.history.bytes",
                "Uncompressed size of the stored changes of watched regions",
                this::sizeBytes);
        metrics.gauge(
                "flaredb.watch.cache.bytes",
                "Heap used for the newest changes of watched regions",
                cacheBudget::usedBytes);
    }

    private static Counter trimCounter(MetricGroup metrics, String reason) {
        return metrics.counter(
                "flaredb.watch.history.trimmed.bytes",
                "Size of the changes deleted from the watch history",
                "reason",
                reason);
    }

    long nowMillis() {
        return wallMillis.getAsLong();
    }

    HistoryCacheBudget cacheBudget() {
        return cacheBudget;
    }

    synchronized void register(ChangeHistory history) {
        histories.add(history);
        if (!started && !thread.isShutdown()) {
            started = true;
            thread.scheduleWithFixedDelay(
                    this::onTick, TICK_MILLIS, TICK_MILLIS, TimeUnit.MILLISECONDS);
        }
    }

    /** Returns the history of a replica on this store, or null if there is none. */
    @Nullable ChangeHistory find(RegionId region) {
        return histories.stream()
                .filter(each -> each.region().equals(region))
                .findAny()
                .orElse(null);
    }

    void unregister(ChangeHistory history) {
        histories.remove(history);
    }

    private List<StoredHistory> storedHistories() {
        return histories.stream().map(ChangeHistory::stored).toList();
    }

    private long sizeBytes() {
        return storedHistories().stream().mapToLong(StoredHistory::sizeBytes).sum();
    }

    private void onTick() {
        try {
            histories.forEach(this::trimByAge);
            if (sizeBytes() > 0 && !disk.hasSpaceForHistory(0)) {
                if (diskLog.isDue()) {
                    log.warn("deleting the watch history because the disk is nearly full");
                }
                trimEachTo(storedHistories(), 0, trimmedByDisk);
            } else {
                trimBySize();
            }
        } catch (DataCorruptionException e) {
            onCorruption.accept(e);
        } catch (RuntimeException | OutOfMemoryError e) {
            if (failureLog.isDue()) {
                log.warn("could not trim the watch history and will retry: {}", e.toString());
            }
        }
    }

    private void trimByAge(ChangeHistory history) {
        StoredHistory stored = history.stored();
        long beforeMillis = nowMillis() - maxAgeMillis;
        if (!thread.isShutdown()
                && stored.mayHaveRecordBefore(beforeMillis - maxAgeMillis / STEP_DIVISOR)) {
            long bytes = stored.trim(Long.MAX_VALUE, beforeMillis);
            if (bytes > 0) {
                history.cache().evictBefore(stored.start());
                trimmedByAge.increment((double) bytes);
            }
        }
    }

    /**
     * Ignores the source of a merge, whose changes the target has copied and whose replica is about
     * to be removed. The list is complete before it is filtered, so that a concurrent merge cannot
     * leave both the source and the copy in it.
     */
    private void trimBySize() {
        List<StoredHistory> live =
                storedHistories().stream().filter(stored -> !stored.isObsolete()).toList();
        long[] sizes = live.stream().mapToLong(StoredHistory::sizeBytes).sorted().toArray();
        if (Arrays.stream(sizes).sum() > maxBytes) {
            trimEachTo(live, fairShare(sizes, maxBytes - maxBytes / STEP_DIVISOR), trimmedBySize);
        }
    }

    /**
     * Returns the largest size per history at which all of them fit into {@code totalBytes}.
     *
     * @param sizes in ascending order
     */
    private static long fairShare(long[] sizes, long totalBytes) {
        long remaining = totalBytes;
        for (int i = 0; i < sizes.length; i++) {
            long share = remaining / (sizes.length - i);
            if (sizes[i] > share) {
                return share;
            }
            remaining -= sizes[i];
        }
        return totalBytes;
    }

    /** Keeps the caches, so that watchers that keep up are not affected. */
    private void trimEachTo(List<StoredHistory> candidates, long shareBytes, Counter counter) {
        for (StoredHistory stored : candidates) {
            long excess = stored.sizeBytes() - shareBytes;
            while (excess > 0 && !thread.isShutdown()) {
                long bytes = stored.trim(shareBytes, Long.MIN_VALUE);
                if (bytes == 0) { // the replica is being replaced
                    break;
                }
                counter.increment((double) bytes);
                excess -= bytes;
            }
        }
    }

    /** Waits for a running trim and stops the thread. Idempotent. */
    @Override
    public void close() {
        synchronized (this) {
            thread.shutdown();
        }
        thread.close();
        metrics.close();
    }
}
