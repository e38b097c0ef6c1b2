package io.flaredb.raft.log;

import io.flaredb.runtime.HeapBudget;
import io.flaredb.shaded.jraft.entity.EnumOutter.EntryType;
import io.flaredb.shaded.jraft.entity.LogEntry;
import java.lang.ref.WeakReference;
import java.nio.ByteBuffer;
import java.util.concurrent.atomic.AtomicReferenceArray;
import java.util.function.LongFunction;
import org.jspecify.annotations.Nullable;

/**
 * Caches the most recent entries of a group's log. JRaft evicts an entry once it is applied, but
 * looks up the last entry's term for every heartbeat sent or received.
 *
 * <p>Any thread may read the cache. One thread at a time may update it, in the same order as the
 * log.
 */
final class EntryCache {
    /**
     * JRaft also looks up the last applied entry, which may be a few entries behind the last one.
     */
    private static final int MAX_ENTRIES = 8;

    /** A store's splits stop at this number of replicas. */
    private static final int MAX_GROUPS = 1_024;

    /** The data of a larger entry stays cached only until the next garbage collection. */
    private static final long MAX_ENTRY_BYTES =
            HeapBudget.ENTRY_CACHES.bytes() / MAX_GROUPS / MAX_ENTRIES;

    private final AtomicReferenceArray<@Nullable LogEntry> slots =
            new AtomicReferenceArray<>(MAX_ENTRIES);
    private final LongFunction<@Nullable LogEntry> log;

    /**
     * Creates an empty cache.
     *
     * @param log reads an entry from the log
     */
    EntryCache(LongFunction<@Nullable LogEntry> log) {
        this.log = log;
    }

    /** Adds the next entry, which replaces the oldest one. */
    void add(LogEntry entry) {
        boolean isLarge =
                entry.getType() == EntryType.ENTRY_TYPE_DATA
                        && entry.estimatedSize() > MAX_ENTRY_BYTES;
        slots.set(slot(entry.getId().getIndex()), isLarge ? new LazyEntry(entry) : entry);
    }

    /** Returns the entry at {@code index}, or null if it is not cached. */
    @Nullable LogEntry get(long index) {
        LogEntry entry = slots.get(slot(index));
        return entry != null && entry.getId().getIndex() == index ? entry : null;
    }

    void clear() {
        for (int i = 0; i < MAX_ENTRIES; i++) {
            slots.set(i, null);
        }
    }

    /**
     * A placeholder that refers to an entry weakly. That usually lasts until a slower follower has
     * received the entry. Afterwards, the data is read on demand.
     */
    private final class LazyEntry extends LogEntry {
        private volatile WeakReference<@Nullable LogEntry> loaded;

        LazyEntry(LogEntry fullEntry) {
            super(fullEntry.getType());
            setId(fullEntry.getId());
            loaded = new WeakReference<>(fullEntry);
        }

        @Override
        public ByteBuffer getData() {
            LogEntry fullEntry = loaded.get();
            if (fullEntry == null) {
                fullEntry = log.apply(getId().getIndex());
                if (fullEntry == null || !fullEntry.getId().equals(getId())) {
                    throw new IllegalStateException(
                            "entry " + getId() + " is no longer in the log");
                }
                loaded = new WeakReference<>(fullEntry);
            }
            return fullEntry.getData();
        }
    }

    private static int slot(long index) {
        return (int) Long.remainderUnsigned(index, MAX_ENTRIES);
    }
}
