package io.flaredb.storage.engine;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.FailPoint;
import io.flaredb.storage.NotWritableException;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.ScanPage;
import io.flaredb.storage.WriteFailedException;
import io.flaredb.storage.datadir.DiskSpaceMonitor;
import io.flaredb.storage.meta.ApplyState;
import io.flaredb.storage.meta.RegionMetadata;
import io.flaredb.storage.meta.StateKey;
import io.flaredb.storage.meta.StateKey.Kind;
import io.flaredb.storage.meta.StateValue;
import io.flaredb.storage.mutation.RangeDeletion;
import io.flaredb.storage.mutation.WriteSet;
import io.flaredb.storage.rocks.EntryCursor;
import io.flaredb.storage.rocks.MergedSnapshot;
import io.flaredb.storage.rocks.RangeCursor;
import io.flaredb.storage.rocks.RocksStore;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The applied state of replicated regions, as their state machines read and write it. Writes are
 * not durable on return, because replaying the Raft log recovers them.
 *
 * <p>Data and apply state are written without the WAL. They reach disk atomically, on {@link
 * #flush()} or when a memtable is full. After a crash a region is at {@link #flushedIndex} and must
 * replay its log from there, so the log may be compacted only up to that index.
 *
 * <p>After the first write without the WAL, the engine cannot recover from a failed write in place,
 * because reopening RocksDB would lose applied data. It rejects writes until it is closed and
 * reopened and the regions have replayed their logs.
 *
 * <p>Thread-safe. Different regions may have batches open concurrently, but the batches of one
 * region must be used by one thread at a time.
 */
public final class ReplicaStorage {
    private static final int PAGE_BYTES = 128 * 1024;

    private final StorageEngine engine;
    private final RocksHandle rocks;
    private final WriteFailureGuard guard;
    private final DiskSpaceMonitor space;
    private final Map<RegionId, Long> generations = new ConcurrentHashMap<>();
    private final Object generationLock = new Object(); // held to replace data or trim a history

    /** Held during a flush. */
    final ReentrantLock flushLock = new ReentrantLock();

    ReplicaStorage(
            StorageEngine engine,
            RocksHandle rocks,
            WriteFailureGuard guard,
            DiskSpaceMonitor space) {
        this.engine = engine;
        this.rocks = rocks;
        this.guard = guard;
        this.space = space;
    }

    /** See {@link StorageEngine#applyState}. */
    public ApplyState applyState(RegionId region) {
        return engine.applyState(region);
    }

    /**
     * Starts a batch for one region. Its {@link StorageBatch#commit()} writes to memory only. It
     * does not wait for other batches.
     *
     * @throws NotWritableException if an earlier write failed
     */
    public StorageBatch newBatch(RegionId region) {
        guard.disableRecovery();
        guard.checkNotSuspended();
        return new StorageBatch(engine, region, false);
    }

    /**
     * Flushes the applied data of all regions to disk. Blocks while at most a few memtables are
     * written.
     *
     * @throws WriteFailedException if the disk failed
     * @throws NotWritableException if an earlier write failed
     */
    public void flush() {
        flushLock.lock(); // a concurrent caller waits, then has little left to flush
        try {
            FailPoint.FLUSHING.reached();
            space.makeRoomFor(rocks.memtableBytes());
            engine.change(RocksStore::flush);
            FailPoint.FLUSHED.reached();
        } finally {
            flushLock.unlock();
        }
    }

    /** Flushes unless the region is already durable up to {@code index}, which is unsigned. */
    public void flush(RegionId region, long index) {
        if (isFlushed(region, index)) {
            return;
        }
        flushLock.lock();
        try {
            if (!isFlushed(region, index)) { // another thread may have flushed meanwhile
                flush();
            }
        } finally {
            flushLock.unlock();
        }
    }

    private boolean isFlushed(RegionId region, long index) {
        return Long.compareUnsigned(flushedIndex(region), index) >= 0;
    }

    /** Returns the applied index that the region would have after a crash now, unsigned. */
    public long flushedIndex(RegionId region) {
        StateKey key = new StateKey(region, Kind.APPLIED_INDEX);
        byte[] stored =
                rocks.<byte @Nullable []>use(
                        database -> database.getFlushed(ColumnFamily.RAFT_STATE, key.encode()));
        return stored == null ? 0 : StateValue.toU64(key, stored);
    }

    /**
     * Reads a region's entries in a column family that is keyed by region, at a single point in
     * time.
     *
     * @param reader receives the entries in key order; the stream is valid only during the call
     * @throws IllegalArgumentException if the column family is not keyed by region
     */
    public <T> T readRegionState(
            ColumnFamily family, RegionId region, Function<Stream<RawEntry>, T> reader) {
        StorageBatch.checkKeyedByRegion(family);
        return rocks.use(database -> {
            try (RangeCursor cursor =
                    database.cursor(family, family.rangeOf(region, KeyRange.ALL), false)) {
                return reader.apply(cursor.entries());
            }
        });
    }

    /** Returns the committed value of a key in a column family that is keyed by region, or null. */
    public byte @Nullable [] getRegionState(ColumnFamily family, byte[] key) {
        StorageBatch.checkKeyedByRegion(family);
        return rocks.<byte @Nullable []>use(database -> database.get(family, key));
    }

    /**
     * Visits a range of a column family that is keyed by region, without draining the write buffer.
     * The range is read in pages, so it must not change meanwhile. The visitor may write other
     * keys.
     */
    public void scanRegionState(ColumnFamily family, KeyRange keys, Consumer<RawEntry> each) {
        StorageBatch.checkKeyedByRegion(family);
        KeyRange remaining = keys;
        while (remaining != null) {
            List<RawEntry> page = new ArrayList<>();
            remaining = readPage(family, remaining, page);
            page.forEach(each);
        }
    }

    /** Returns the rest of the range, or null at its end. */
    private @Nullable KeyRange readPage(ColumnFamily family, KeyRange keys, List<RawEntry> page) {
        return rocks.<@Nullable KeyRange>use(database -> {
            try (MergedSnapshot snapshot = database.mergedSnapshot();
                    EntryCursor cursor = snapshot.cursor(family, keys, false)) {
                long bytes = 0;
                while (cursor.next()) {
                    Bytes key = Bytes.wrap(cursor.key());
                    if (bytes >= PAGE_BYTES) {
                        return new KeyRange(key, keys.endExclusive());
                    }
                    Bytes value = Bytes.wrap(cursor.value());
                    page.add(new RawEntry(key, value));
                    bytes += key.size() + value.size();
                }
                return null;
            }
        });
    }

    /**
     * Writes entries that are keyed by region, without changing any applied index. They become
     * durable no later than the batches that are committed afterwards.
     */
    public void stageRegionState(WriteSet writes) {
        guard.disableRecovery();
        engine.change(database -> database.writeWithoutWal(writes));
    }

    /** Passes the ID and the stored form of each lease in a range to {@code each}, page by page. */
    public void forEachLease(KeyRange range, Consumer<RawEntry> each) {
        Bytes start = range.startInclusive();
        while (start != null) {
            ScanPage<RawEntry> page =
                    engine.scanLeases(
                            new KeyRange(start, range.endExclusive()),
                            SizeLimits.MAX_BATCH_ENTRIES,
                            PAGE_BYTES);
            page.entries().forEach(each);
            start = page.resumeKey();
        }
    }

    /** Returns whether a range contains a lease or a key that expires. */
    public boolean hasExpiringEntries(KeyRange range) {
        return !engine.scanLeases(range, 1, Integer.MAX_VALUE).entries().isEmpty()
                || !engine.scanExpiries(range, 1, Integer.MAX_VALUE).entries().isEmpty();
    }

    /**
     * Returns a number that changes whenever a snapshot install or a destruction has replaced the
     * region's data. State that was cached under a different number is stale.
     */
    public long generation(RegionId region) {
        return generations.getOrDefault(region, 0L);
    }

    /**
     * Stages writes unless the region has another {@link #generation}, and returns whether it did.
     */
    boolean stageInGeneration(RegionId region, long generation, WriteSet writes) {
        guard.disableRecovery();
        synchronized (generationLock) {
            if (generation(region) != generation) {
                return false;
            }
            engine.change(database -> database.writeWithoutWal(writes));
            return true;
        }
    }

    /**
     * Deletes the entries that are keyed by a region, and the user keys in a range unless it is
     * null.
     */
    static void addDeletions(WriteSet writes, RegionId region, @Nullable KeyRange range) {
        for (ColumnFamily family : ColumnFamily.replicated()) {
            KeyRange keys =
                    family.isKeyedByUserKey() ? range : family.rangeOf(region, KeyRange.ALL);
            if (keys != null) {
                writes.add(new RangeDeletion(family, keys));
            }
        }
    }

    /** Commits a change that replaces a region's data, in memory, and starts a new generation. */
    void commitReplacement(
            RegionId region,
            WriteSet writes,
            Map<RegionId, ApplyState> neighbors,
            ApplyState state) {
        RegionMetadata.addChanges(writes, region, engine.applyState(region), state);
        synchronized (generationLock) {
            engine.commit(false, writes, neighbors, region, state);
            generations.merge(region, 1L, Long::sum);
        }
        engine.leaseKeys().onRangeDeleted();
    }
}
