package io.flaredb.storage.rocks;

import io.flaredb.bytes.Bytes;
import io.flaredb.storage.StorageException;
import io.flaredb.storage.mutation.KeyRangeSet;
import io.flaredb.storage.mutation.Mutation;
import io.flaredb.storage.mutation.RangeDeletion;
import io.flaredb.storage.mutation.WriteSet;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.rocksdb.ReadOptions;
import org.rocksdb.RocksDBException;
import org.rocksdb.Snapshot;
import org.rocksdb.WriteBatch;

/**
 * The physical form of a {@link WriteSet}: range tombstones, followed by puts and point deletes.
 *
 * <p>Range tombstones are expensive. RocksDB fragments all tombstones of a memtable again after
 * each new one, and the row cache must be emptied because it cannot look up a range. A range with
 * few entries is therefore deleted key by key, and an empty range is skipped. Both forms have the
 * same visible effect, so replicas do not need to choose the same one.
 */
record WritePlan(List<RangeDeletion> tombstones, List<Mutation> mutations) {
    /** The maximum number of entries in a range that is deleted key by key. */
    static final int MAX_POINT_DELETES = 1_024;

    /** The maximum size of the keys and values in such a range; listing the keys reads both. */
    private static final long MAX_RANGE_BYTES = 1L << 20;

    /** After this many bytes of point deletes in one write, nonempty ranges become tombstones. */
    private static final long MAX_POINT_DELETE_BYTES = 4L << 20;

    /** The approximate memory used by a point delete, in addition to its key. */
    private static final int POINT_DELETE_OVERHEAD_BYTES = 64;

    /** The maximum number of consecutive deleted or overwritten entries to step over. */
    private static final long MAX_SKIPPED_ENTRIES = 50_000;

    /**
     * Plans a write that contains range deletions.
     *
     * @param snapshot includes every committed write to the deleted ranges. No other thread may
     *     write to those ranges until the plan is executed
     */
    static WritePlan of(WriteSet writes, RocksStore store, Snapshot snapshot) {
        List<RangeDeletion> tombstones = new ArrayList<>();
        List<Mutation> mutations = new ArrayList<>();
        long pointDeleteBytes = 0;
        try (ReadOptions options =
                new ReadOptions()
                        .setSnapshot(snapshot)
                        .setFillCache(false)
                        .setMaxSkippableInternalKeys(MAX_SKIPPED_ENTRIES)) {
            for (RangeDeletion deletion : writes.rangeDeletions()) {
                int maxKeys = pointDeleteBytes < MAX_POINT_DELETE_BYTES ? MAX_POINT_DELETES : 0;
                List<Bytes> keys = listKeys(store, options, deletion, maxKeys);
                if (keys == null) {
                    tombstones.add(deletion);
                    continue;
                }
                for (Bytes key : keys) {
                    mutations.add(new Mutation(deletion.family(), key, null));
                    pointDeleteBytes += key.size() + POINT_DELETE_OVERHEAD_BYTES;
                }
            }
        }
        mutations.addAll(writes.mutations());
        return new WritePlan(tombstones, mutations);
    }

    /** Returns the keys in the range, or null if the range is too large or cannot be read. */
    private static @Nullable List<Bytes> listKeys(
            RocksStore store, ReadOptions options, RangeDeletion deletion, int maxKeys) {
        List<Bytes> keys = new ArrayList<>();
        long bytes = 0;
        try (RangeCursor cursor =
                new RangeCursor(store, deletion.family(), deletion.range(), options, false)) {
            while (cursor.next()) {
                byte[] key = cursor.key();
                bytes += key.length + cursor.valueSize();
                if (keys.size() == maxKeys || (bytes > MAX_RANGE_BYTES && !keys.isEmpty())) {
                    return null;
                }
                keys.add(Bytes.wrap(key));
            }
            return keys;
        } catch (StorageException e) {
            // Too many skipped entries, or corrupt data. A tombstone needs to read neither.
            return null;
        }
    }

    /** Returns whether a tombstone covers keys that the row cache may hold. */
    boolean invalidatesRowCache() {
        return tombstones.stream().anyMatch(tombstone -> tombstone.family().isKeyedByUserKey());
    }

    void addTo(WriteBatch batch, RocksStore store) throws RocksDBException {
        for (RangeDeletion tombstone : tombstones) {
            batch.deleteRange(
                    store.handle(tombstone.family()),
                    tombstone.range().startInclusive().unsafeArray(),
                    KeyRangeSet.endOf(tombstone.range()).unsafeArray());
        }
        for (Mutation mutation : mutations) {
            byte[] stored = mutation.stored();
            if (stored == null) {
                batch.delete(store.handle(mutation.family()), mutation.key().unsafeArray());
            } else {
                batch.put(store.handle(mutation.family()), mutation.key().unsafeArray(), stored);
            }
        }
    }
}
