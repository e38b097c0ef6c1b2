package io.flaredb.server.history;

import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The newest events of a history, without gaps. Watchers that keep up read only this cache, because
 * a RocksDB iterator can block and drains the write buffer. Thread-safe.
 */
final class HistoryCache {
    private static final int MIN_CAPACITY = 16;

    private final HistoryCacheBudget budget;

    private volatile long sizeBytes; // written under the lock

    // Guarded by this. The length of the ring is a power of two.
    private HistoryEvent[] ring = new HistoryEvent[MIN_CAPACITY];
    private int head;
    private int count;
    private int newestBatchCount;

    private HistoryPosition start = HistoryPosition.afterEntry(0);

    HistoryCache(HistoryCacheBudget budget) {
        this.budget = budget;
    }

    /** Discards all events. No change has been applied from {@code position} on. */
    synchronized void restartAt(HistoryPosition position) {
        evict(Long.MAX_VALUE, false);
        start = position;
        budget.register(this);
    }

    synchronized void close() {
        budget.unregister(this);
        evict(Long.MAX_VALUE, false);
    }

    void append(List<HistoryEvent> events) {
        if (!events.isEmpty()) {
            add(events);
            budget.enforce(this);
        }
    }

    private synchronized void add(List<HistoryEvent> events) {
        if (count + events.size() > ring.length) {
            reallocate(count + events.size());
        }
        long addedBytes = 0;
        for (HistoryEvent event : events) {
            ring[slot(count++)] = event;
            addedBytes += event.sizeBytes();
        }
        resize(addedBytes);
        newestBatchCount = events.size();
    }

    /** Returns the earliest position from which the cache can be read. */
    synchronized HistoryPosition start() {
        return start;
    }

    /** See {@link ChangeHistory#readCached}. */
    synchronized @Nullable List<HistoryEvent> read(
            HistoryPosition from, HistoryPosition until, int limit) {
        if (from.isBefore(start)) {
            return null;
        }
        int first = countBefore(from);
        int size = Math.clamp(countBefore(until) - first, 0, limit);
        List<HistoryEvent> events = new ArrayList<>(size);
        for (int i = 0; i < size; i++) {
            events.add(ring[slot(first + i)]);
        }
        return events;
    }

    private int countBefore(HistoryPosition position) {
        int low = 0;
        int high = count;
        while (low < high) {
            int middle = (low + high) >>> 1;
            if (ring[slot(middle)].before().isBefore(position)) {
                low = middle + 1;
            } else {
                high = middle;
            }
        }
        return low;
    }

    long sizeBytes() {
        return sizeBytes;
    }

    synchronized void evictBefore(HistoryPosition position) {
        evictOldest(Long.MAX_VALUE, count - countBefore(position));
    }

    /** Evicts at least {@code bytes} of the oldest events if possible. Returns false for none. */
    synchronized boolean evict(long bytes, boolean keepNewestBatch) {
        return evictOldest(bytes, keepNewestBatch ? newestBatchCount : 0);
    }

    @SuppressWarnings("NullAway") // a slot outside the ring's content is never read
    private boolean evictOldest(long bytes, int keep) {
        long freedBytes = 0;
        while (freedBytes < bytes && count > keep) {
            HistoryEvent oldest = ring[head];
            ring[head] = null;
            head = slot(1);
            count--;
            start = oldest.after();
            freedBytes += oldest.sizeBytes();
        }
        resize(-freedBytes);
        if (ring.length > MIN_CAPACITY && count < ring.length / 8) {
            reallocate(count);
        }
        return freedBytes > 0;
    }

    private synchronized void resize(long deltaBytes) {
        sizeBytes += deltaBytes;
        budget.add(deltaBytes);
    }

    private void reallocate(int minCapacity) {
        var replacement =
                new HistoryEvent[Math.max(MIN_CAPACITY, Integer.highestOneBit(minCapacity) * 2)];
        for (int i = 0; i < count; i++) {
            replacement[i] = ring[slot(i)];
        }
        ring = replacement;
        head = 0;
    }

    private int slot(int offset) {
        return (head + offset) & (ring.length - 1);
    }
}
