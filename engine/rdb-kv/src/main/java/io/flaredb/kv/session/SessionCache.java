package io.flaredb.kv.session;

import java.util.LinkedHashSet;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * Bounds the heap that the deduplication records of all regions of a store use between apply
 * batches. Storage has every record, so the capacity affects only speed.
 *
 * <p>A full cache first trims the least recently used table, whose sessions then cost a point read
 * each. Opening a table takes scans, so trimmed tables may keep half of the capacity. Thread-safe.
 */
public final class SessionCache {
    /** The cache entry of one replica. Guarded by the cache. */
    static final class Slot {
        private @Nullable SessionTable table;
        private long bytes; // still counted while a batch has the table
    }

    private final long capacityBytes;
    private final Runnable onEviction;

    // Guarded by this. The sets are in LRU order.
    private final LinkedHashSet<Slot> untrimmed = new LinkedHashSet<>();
    private final LinkedHashSet<Slot> trimmed = new LinkedHashSet<>();
    private long usedBytes;
    private long trimmedBytes;

    public SessionCache(long capacityBytes) {
        this(capacityBytes, () -> {});
    }

    /**
     * Creates a cache that reports each eviction of a region's sessions. The callback must not
     * block.
     */
    public SessionCache(long capacityBytes, Runnable onEviction) {
        this.onEviction = onEviction;
        this.capacityBytes = capacityBytes;
    }

    /** Returns the approximate heap size, which never exceeds the capacity. */
    public synchronized long usedBytes() {
        return usedBytes;
    }

    /**
     * Passes the table, if it is cached, to a batch. {@link #put} or {@link #remove} must follow.
     */
    synchronized @Nullable SessionTable take(Slot slot) {
        if (!untrimmed.remove(slot) && trimmed.remove(slot)) {
            trimmedBytes -= slot.bytes;
        }
        SessionTable table = slot.table;
        slot.table = null;
        return table;
    }

    synchronized void put(Slot slot, SessionTable table) {
        slot.table = table;
        resize(slot, table.heapBytes());
        untrimmed.add(slot);
        while (usedBytes > capacityBytes) {
            if (untrimmed.isEmpty() || trimmedBytes > capacityBytes / 2) {
                remove(trimmed.getFirst());
            } else {
                trim(untrimmed.removeFirst());
            }
        }
    }

    synchronized void remove(Slot slot) {
        take(slot);
        resize(slot, 0);
    }

    private void trim(Slot slot) {
        SessionTable table = Objects.requireNonNull(slot.table);
        table.trim();
        resize(slot, table.heapBytes());
        trimmed.add(slot);
        trimmedBytes += slot.bytes;
        onEviction.run();
    }

    private void resize(Slot slot, long bytes) {
        usedBytes += bytes - slot.bytes;
        slot.bytes = bytes;
    }
}
