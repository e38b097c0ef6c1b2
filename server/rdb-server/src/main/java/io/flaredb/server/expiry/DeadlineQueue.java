package io.flaredb.server.expiry;

import static io.flaredb.server.expiry.DeadlineSource.NEVER;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.NavigableSet;
import java.util.TreeMap;
import java.util.TreeSet;

/**
 * Holds the nearest of a set of stored deadlines within a memory budget. Thread-safe.
 *
 * <p>Every stored deadline is either in the queue or not before the <i>horizon</i>. The queue
 * lowers the horizon when it drops its latest deadline to stay within the budget. A scan of the
 * stored deadlines refills it. A scan can run concurrently with changes, so the queue may also hold
 * deadlines that no longer exist. The next scan replaces them, because each could otherwise hide
 * its key's current deadline.
 */
final class DeadlineQueue implements DeadlineSource.ChangeListener {
    /** Half of it holds several of the longest keys. */
    static final long MIN_BUDGET_BYTES = 64 * 1024;

    /** The approximate heap size of an entry without the bytes of its key. */
    static final int ENTRY_BYTES = 144;

    /** A scan starts this long before the horizon, so that it can finish in time. */
    static final long SCAN_LEAD_MILLIS = 10_000;

    /**
     * A key and its deadline, ordered by deadline.
     *
     * @param scan the number of the last scan that began before the item was queued
     */
    private record Item(long deadlineMillis, Bytes key, int scan) implements Comparable<Item> {
        @Override
        public int compareTo(Item other) {
            int deadlines = Long.compare(deadlineMillis, other.deadlineMillis);
            return deadlines != 0 ? deadlines : key.compareTo(other.key);
        }
    }

    @GuardedBy("this")
    private final NavigableMap<Bytes, Item> byKey = new TreeMap<>();

    @GuardedBy("this")
    private final NavigableSet<Item> byDeadline = new TreeSet<>();

    @GuardedBy("this")
    private long budgetBytes;

    @GuardedBy("this")
    private long usedBytes;

    @GuardedBy("this")
    private long horizonMillis; // 0 until the first scan

    @GuardedBy("this")
    private int currentScan;

    /** Creates a queue that needs a scan. */
    DeadlineQueue(long budgetBytes) {
        this.budgetBytes = budgetBytes;
    }

    @Override
    public synchronized void update(Bytes key, long deadlineMillis) {
        Item previous = byKey.get(key);
        if (previous != null) {
            remove(previous);
        }
        if (deadlineMillis < horizonMillis) {
            Item item = new Item(deadlineMillis, key, currentScan);
            byKey.put(key, item);
            byDeadline.add(item);
            usedBytes += sizeOf(key);
            trim();
        }
    }

    @Override
    public synchronized void removeRange(KeyRange range) {
        // A stream would count all keys after the start of the range, on the apply thread.
        Map.Entry<Bytes, Item> next;
        while ((next = byKey.ceilingEntry(range.startInclusive())) != null
                && range.contains(next.getKey())) {
            remove(next.getValue());
        }
    }

    /** Adds a scanned deadline, unless the queue has one that changed after the scan began. */
    synchronized void offer(Bytes key, long deadlineMillis) {
        Item queued = byKey.get(key);
        if (queued == null || queued.scan() != currentScan) {
            update(key, deadlineMillis);
        }
    }

    /** Removes the earliest deadlines that are before {@code nowMillis}, and returns their keys. */
    synchronized List<Bytes> pollDue(long nowMillis, int maxItems, int maxKeyBytes) {
        List<Bytes> due = new ArrayList<>();
        int keyBytes = 0;
        while (due.size() < maxItems
                && keyBytes < maxKeyBytes
                && !byDeadline.isEmpty()
                && byDeadline.first().deadlineMillis() < nowMillis) {
            Item first = byDeadline.first();
            remove(first);
            due.add(first.key());
            keyBytes += first.key().size();
        }
        return due;
    }

    /** Returns the earliest queued deadline, or {@code NEVER}. */
    synchronized long firstMillis() {
        return byDeadline.isEmpty() ? NEVER : byDeadline.first().deadlineMillis();
    }

    /** Returns the earliest deadline that may be stored, or {@code NEVER} if there is none. */
    synchronized long nearestMillis() {
        return Math.min(firstMillis(), horizonMillis);
    }

    /** Returns how long ago the earliest queued or dropped deadline passed, or 0. */
    synchronized long lagMillis(long nowMillis) {
        return horizonMillis == 0 ? 0 : Math.max(0, nowMillis - nearestMillis());
    }

    /**
     * Begins a scan if the horizon is near and at least half of the budget is free. The caller must
     * then {@link #offer} every stored deadline, or call {@link #invalidate}.
     */
    synchronized boolean tryBeginScan(long nowMillis) {
        if (horizonMillis - nowMillis > SCAN_LEAD_MILLIS || usedBytes > budgetBytes / 2) {
            return false;
        }
        horizonMillis = NEVER;
        currentScan++;
        return true;
    }

    /** Discards all deadlines, so that the queue needs a scan. */
    @Override
    public synchronized void invalidate() {
        byKey.clear();
        byDeadline.clear();
        usedBytes = 0;
        horizonMillis = 0;
    }

    synchronized void setBudget(long bytes) {
        budgetBytes = Math.max(MIN_BUDGET_BYTES, bytes);
        trim();
    }

    synchronized int size() {
        return byKey.size();
    }

    @GuardedBy("this")
    private void trim() {
        while (usedBytes > budgetBytes) {
            Item last = byDeadline.last();
            remove(last);
            horizonMillis = Math.min(horizonMillis, last.deadlineMillis());
        }
    }

    private synchronized void remove(Item item) {
        byKey.remove(item.key());
        byDeadline.remove(item);
        usedBytes -= sizeOf(item.key());
    }

    static int sizeOf(Bytes key) {
        return ENTRY_BYTES + key.size();
    }
}
