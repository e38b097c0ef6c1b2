package io.flaredb.storage.rocks;

import static org.rocksdb.SizeApproximationFlag.INCLUDE_FILES;
import static org.rocksdb.SizeApproximationFlag.INCLUDE_MEMTABLES;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.runtime.HeapBudget;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.RocksErrors;
import io.flaredb.storage.RocksStatistic;
import io.flaredb.storage.StorageException;
import io.flaredb.storage.StorageOptions;
import io.flaredb.storage.buffer.SortedRun;
import io.flaredb.storage.buffer.WriteBuffer;
import io.flaredb.storage.cache.RowCache;
import io.flaredb.storage.datadir.DataDirectory;
import io.flaredb.storage.datadir.DiskSpaceMonitor;
import io.flaredb.storage.datadir.GroupSync;
import io.flaredb.storage.mutation.KeyRangeSet;
import io.flaredb.storage.mutation.Mutation;
import io.flaredb.storage.mutation.RangeDeletion;
import io.flaredb.storage.mutation.WriteSet;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;
import org.rocksdb.ColumnFamilyDescriptor;
import org.rocksdb.ColumnFamilyHandle;
import org.rocksdb.ColumnFamilyOptions;
import org.rocksdb.CompactRangeOptions;
import org.rocksdb.FlushOptions;
import org.rocksdb.IngestExternalFileOptions;
import org.rocksdb.Options;
import org.rocksdb.Range;
import org.rocksdb.ReadOptions;
import org.rocksdb.ReadTier;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;
import org.rocksdb.RocksIterator;
import org.rocksdb.SizeApproximationFlag;
import org.rocksdb.Slice;
import org.rocksdb.Snapshot;
import org.rocksdb.WriteBatch;
import org.rocksdb.WriteOptions;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * An open RocksDB instance with its column families. Owns all associated native memory.
 *
 * <p>Thread-safe, except that no method may run during or after {@link #close}, because RocksDB
 * would access freed memory. {@code RocksHandle} enforces this.
 */
public final class RocksStore implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(RocksStore.class);

    /** With more range tombstones than this, all keys count as possibly deleted. */
    private static final int MAX_DELETED_RANGES = 1_024;

    private final Path directory;
    private final AtomicBoolean abandoned = new AtomicBoolean();
    private final RocksOptionsFactory rocksOptions;
    private final RocksDB rocks;
    private final WalWriter wal;
    private final GroupSync<RocksDBException> sync;
    private final WriteStallRetry stallRetry;
    private final RowCache cache;
    private final WriteBuffer buffered;
    private final LargeValueLimiter largeValues =
            new LargeValueLimiter(this, HeapBudget.PINNED_BLOCKS.bytes());
    private final Map<ColumnFamily, ColumnFamilyHandle> handles = new ConcurrentHashMap<>();

    /** The range tombstones that {@link FamilyCompactor} has not seen. Guarded by itself. */
    private final Map<ColumnFamily, List<KeyRange>> deletedRanges =
            new EnumMap<>(ColumnFamily.class);

    private final ReadOptions readLatest = new ReadOptions();
    private final WriteOptions syncedWrite = new WriteOptions().setSync(true).setNoSlowdown(true);
    private final WriteOptions unsyncedWrite = new WriteOptions().setNoSlowdown(true);

    /**
     * These writes must not block inside RocksDB either, or its disk-full recovery would wait for
     * them.
     */
    private final WriteOptions noWalWrite =
            new WriteOptions().setDisableWAL(true).setNoSlowdown(true);

    private final ReadOptions readFlushed = new ReadOptions().setReadTier(ReadTier.PERSISTED_TIER);
    private final FlushOptions flushNow =
            new FlushOptions().setWaitForFlush(true).setAllowWriteStall(true);

    private RocksStore(
            Path directory,
            DiskSpaceMonitor space,
            RocksOptionsFactory rocksOptions,
            RocksDB rocks,
            RowCache cache,
            long drainThresholdBytes) {
        this.directory = directory;
        this.rocksOptions = rocksOptions;
        this.rocks = rocks;
        this.wal = new WalWriter(directory, rocks);
        this.sync = new GroupSync<>(wal::sync, RocksStore::syncFailure);
        this.stallRetry =
                new WriteStallRetry(
                        () -> property(WriteStallRetry.BACKGROUND_ERRORS),
                        space::makeRoomForRetry,
                        System::nanoTime);
        this.cache = cache;
        this.buffered =
                new WriteBuffer(
                        this::writeDrained,
                        drainThresholdBytes,
                        Thread.ofPlatform().daemon().name("write-buffer-drain").factory());
    }

    /**
     * Opens the existing column families, or creates a database with only {@link ColumnFamily#RAW}.
     *
     * @param cache kept coherent with the database, but not closed with it
     */
    public static RocksStore open(DataDirectory directory, StorageOptions options, RowCache cache) {
        return open(directory, options, cache, /* readOnly= */ false);
    }

    /**
     * Opens the database like {@link #open}, but modifies no file, except to discard a torn write.
     */
    public static RocksStore openReadOnly(
            DataDirectory directory, StorageOptions options, RowCache cache) {
        return open(directory, options, cache, /* readOnly= */ true);
    }

    private static RocksStore open(
            DataDirectory directory, StorageOptions options, RowCache cache, boolean readOnly) {
        List<ColumnFamily> present = presentFamilies(directory);
        RocksOptionsFactory rocksOptions = new RocksOptionsFactory(options, directory.diskBytes());
        try {
            List<ColumnFamilyDescriptor> descriptors = new ArrayList<>();
            for (ColumnFamily family : present) {
                descriptors.add(
                        new ColumnFamilyDescriptor(family.nameBytes(), rocksOptions.family()));
            }
            List<ColumnFamilyHandle> handles = new ArrayList<>();
            String path = directory.path().toString();
            RocksDB rocks =
                    readOnly
                            ? RocksDB.openReadOnly(
                                    rocksOptions.database(), path, descriptors, handles)
                            : RocksDB.open(rocksOptions.database(), path, descriptors, handles);
            RocksStore database =
                    new RocksStore(
                            directory.path(),
                            new DiskSpaceMonitor(directory, options),
                            rocksOptions,
                            rocks,
                            cache,
                            options.drainThresholdBytes(HeapBudget.WRITE_BUFFER.bytes()));
            for (int i = 0; i < present.size(); i++) {
                database.handles.put(present.get(i), handles.get(i));
            }
            if (!readOnly) {
                database.wal.start();
            }
            return database;
        } catch (RocksDBException e) {
            rocksOptions.close();
            throw RocksErrors.onOpen(directory.path(), e);
        }
    }

    private static List<ColumnFamily> presentFamilies(DataDirectory directory) {
        if (!RocksDirectory.hasDatabase(directory.path())) {
            return List.of(ColumnFamily.RAW);
        }
        RocksDirectory.discardTornWrites(directory.path());
        return storedFamilies(directory.path());
    }

    /**
     * Returns the column families of the database in a directory, without modifying it.
     *
     * @throws io.flaredb.storage.DataDirectoryUnusableException if one of them is unknown
     */
    public static List<ColumnFamily> storedFamilies(Path directory) {
        List<ColumnFamily> all = List.of(ColumnFamily.values());
        List<String> stored =
                RocksDirectory.columnFamilies(
                        directory, all.stream().map(ColumnFamily::familyName).toList());
        return all.stream().filter(family -> stored.contains(family.familyName())).toList();
    }

    private static RocksDBException syncFailure(Throwable cause) {
        return cause instanceof RocksDBException failure
                ? failure
                : new RocksDBException("the WAL fsync failed: " + cause);
    }

    public Set<ColumnFamily> missingFamilies() {
        Set<ColumnFamily> missing = EnumSet.allOf(ColumnFamily.class);
        missing.removeAll(handles.keySet());
        return missing;
    }

    /**
     * Creates missing column families, durably on return. Call it before any write. RocksDB
     * rewrites and verifies its options file once per call.
     */
    public void createFamilies(List<ColumnFamily> families) throws RocksDBException {
        List<byte[]> names = families.stream().map(ColumnFamily::nameBytes).toList();
        List<ColumnFamilyHandle> created = rocks.createColumnFamilies(rocksOptions.family(), names);
        for (int i = 0; i < families.size(); i++) {
            handles.put(families.get(i), created.get(i));
        }
    }

    public ColumnFamilyHandle handle(ColumnFamily family) {
        ColumnFamilyHandle handle = handles.get(family);
        if (handle == null) {
            throw new IllegalStateException("no column family " + family.familyName());
        }
        return handle;
    }

    /** Returns the key's mutation in the write buffer, or null if there is none. Never blocks. */
    public @Nullable Mutation buffered(ColumnFamily family, Bytes key) {
        return buffered.find(family, key);
    }

    /** Loads the buffered and cached entries of these keys into the CPU cache. */
    public void prefetch(ColumnFamily family, List<Bytes> keys) {
        buffered.prefetch(family, keys);
        cache.prefetch(family, keys);
    }

    /** Returns the latest committed value, or null if the key is absent. */
    public byte @Nullable [] get(ColumnFamily family, byte[] key) {
        Mutation last = buffered.find(family, Bytes.wrap(key));
        return last == null ? get(family, readLatest, key) : last.stored();
    }

    /**
     * Reads from RocksDB with the given options, such as a {@link #snapshot}. Bypasses the write
     * buffer.
     */
    public byte @Nullable [] get(ColumnFamily family, ReadOptions options, byte[] key) {
        try {
            return rocks.get(handle(family), options, key);
        } catch (RocksDBException e) {
            throw RocksErrors.onRead(directory, e);
        }
    }

    /**
     * Returns an iterator over the options' snapshot, or over the current state if they have none.
     * The caller must close it.
     */
    public RocksIterator iterator(ColumnFamily family, ReadOptions options) {
        if (options.snapshot() == null) {
            drainBeforeRead();
        }
        return rocks.newIterator(handle(family), options);
    }

    /** Drains the write buffer and opens a cursor. The caller must close it. */
    public RangeCursor cursor(ColumnFamily family, KeyRange range, boolean reverse) {
        return new RangeCursor(this, family, range, readLatest, reverse);
    }

    /** Drains the write buffer, and reports a failure as that of a read. */
    public void drainBeforeRead() {
        try {
            buffered.drain();
        } catch (RocksDBException e) {
            throw RocksErrors.onRead(directory, e);
        }
    }

    /**
     * Checks why an iterator became invalid.
     *
     * @throws StorageException if it stopped because of an error
     */
    public void checkEnd(RocksIterator iterator) {
        try {
            iterator.status();
        } catch (RocksDBException e) {
            throw RocksErrors.onRead(directory, e);
        }
    }

    /** Returns whether all column families are empty. */
    public boolean isEmpty() {
        for (ColumnFamily family : handles.keySet()) {
            try (RocksIterator iterator = iterator(family, readLatest)) {
                iterator.seekToFirst();
                if (iterator.isValid()) {
                    return false;
                }
                checkEnd(iterator);
            }
        }
        return true;
    }

    /** Returns a short-lived view of every write committed so far. The caller must close it. */
    public MergedSnapshot mergedSnapshot() {
        return MergedSnapshot.take(this, buffered);
    }

    /** Drains the write buffer and takes a RocksDB snapshot, which may be held for long. */
    public Snapshot snapshot() {
        drainBeforeRead();
        return rocks.getSnapshot();
    }

    public void release(Snapshot snapshot) {
        rocks.releaseSnapshot(snapshot);
    }

    /**
     * Writes the batch atomically, durably on return. Waits during a write stall; see {@link
     * WriteStallRetry}.
     *
     * @throws RocksDBException if the write failed. If {@link RocksErrors#isStall} is true, the
     *     stall timed out and nothing was written
     */
    public void write(WriteBatch batch) throws RocksDBException {
        buffered.drain();
        stallRetry.retry(() -> wal.write(syncedWrite, batch));
    }

    /** Writes a write set atomically and durably, like {@link #write(WriteBatch)}. */
    public void write(WriteSet writes) throws RocksDBException {
        writeThrough(plan(writes), this::write);
    }

    /**
     * Writes like {@link #write(WriteBatch)}, but syncs the WAL separately, because a synced write
     * blocks all other RocksDB writes. Readers can see the batch before it is durable. Do not use
     * this method for keys that are also written without the WAL, because a buffered write could
     * overwrite them later.
     */
    public void writeThenSync(WriteBatch batch) throws RocksDBException {
        stallRetry.retry(() -> wal.write(unsyncedWrite, batch));
        sync.await();
    }

    /**
     * Writes a write set atomically, without the WAL. A crash loses it unless it has been flushed.
     * Waits during a write stall, without a time limit unless a flush or compaction fails.
     */
    public void writeWithoutWal(WriteSet writes) throws RocksDBException {
        WritePlan plan = plan(writes);
        largeValues.awaitLevel0(plan.mutations());
        if (plan.tombstones().isEmpty() && WriteBuffer.accepts(plan.mutations())) {
            buffered.add(plan.mutations());
        } else {
            buffered.drain();
            writeThrough(plan, this::writeToMemory);
        }
    }

    private WritePlan plan(WriteSet writes) throws RocksDBException {
        if (!writes.hasRangeDeletions()) {
            return new WritePlan(List.of(), writes.mutations());
        }
        // A buffered put would escape the deletion and reach RocksDB after it.
        buffered.drain();
        Snapshot snapshot = rocks.getSnapshot();
        try {
            return WritePlan.of(writes, this, snapshot);
        } finally {
            release(snapshot);
        }
    }

    private interface BatchWriter {
        void write(WriteBatch batch) throws RocksDBException;
    }

    /** Writes directly to RocksDB, bypassing the write buffer, and keeps the row cache coherent. */
    private void writeThrough(WritePlan plan, BatchWriter writer) throws RocksDBException {
        try (WriteBatch batch = new WriteBatch()) {
            plan.addTo(batch, this);
            if (plan.invalidatesRowCache()) {
                cache.clearAround(() -> writer.write(batch));
                return;
            }
            boolean done = false;
            cache.block(plan.mutations());
            try {
                writer.write(batch);
                done = true;
            } finally {
                cache.unblock(plan.mutations(), done);
            }
        } finally {
            plan.tombstones().forEach(this::recordDeletedRange);
        }
    }

    private void recordDeletedRange(RangeDeletion tombstone) {
        synchronized (deletedRanges) {
            List<KeyRange> ranges =
                    deletedRanges.computeIfAbsent(tombstone.family(), _ -> new ArrayList<>());
            ranges.add(tombstone.range());
            if (ranges.size() > MAX_DELETED_RANGES) {
                ranges.clear();
                ranges.add(KeyRange.ALL);
            }
        }
    }

    /** Returns the ranges that have received a range tombstone since the last call. */
    List<KeyRange> takeDeletedRanges(ColumnFamily family) {
        synchronized (deletedRanges) {
            List<KeyRange> ranges = deletedRanges.remove(family);
            return ranges == null ? List.of() : ranges;
        }
    }

    RocksDB rocks() {
        return rocks;
    }

    void drain() throws RocksDBException {
        buffered.drain();
    }

    /** Returns the options with which every column family was opened. */
    ColumnFamilyOptions familyOptions() {
        return rocksOptions.family();
    }

    /**
     * Writes drained entries. Until this method returns, reads find them in the write buffer and
     * skip the row cache.
     */
    private void writeDrained(SortedRun inOrder) throws RocksDBException {
        Map<ColumnFamily, Integer> ids = new EnumMap<>(ColumnFamily.class);
        handles.forEach((family, handle) -> ids.put(family, handle.getID()));
        try (WriteBatch batch = new WriteBatch(inOrder.asBatch(ids))) {
            writeToMemory(batch);
        }
        cache.replace(inOrder.inAnyOrder());
    }

    private void writeToMemory(WriteBatch batch) throws RocksDBException {
        stallRetry.retryMemtableWrite(
                () -> stallRetry.retryAfterDiskFull(() -> rocks.write(noWalWrite, batch)));
    }

    /** Returns the value that would survive a crash now, for a key written without the WAL. */
    public byte @Nullable [] getFlushed(ColumnFamily family, byte[] key) {
        byte[] flushed = get(family, readFlushed, key);
        wal.markManifest();
        return flushed;
    }

    /** Drains the write buffer and flushes all column families atomically. */
    public void flush() throws RocksDBException {
        buffered.drain();
        wal.flush(this::flushMemtables);
    }

    private void flushMemtables() throws RocksDBException {
        stallRetry.retryAfterDiskFull(() -> rocks.flush(flushNow, List.copyOf(handles.values())));
    }

    /**
     * Compacts a deleted range. Otherwise, SST files ingested into that range would land on level
     * 0, above the deletion, where many files cause a write stall. Blocks while the deleted data is
     * read. A failure is only logged, because it affects only performance.
     */
    public void compact(ColumnFamily family, KeyRange range) {
        try (CompactRangeOptions nonExclusive =
                new CompactRangeOptions().setExclusiveManualCompaction(false)) {
            buffered.drain(); // it may hold the deletions
            rocks.compactRange(
                    handle(family),
                    range.startInclusive().unsafeArray(),
                    KeyRangeSet.endOf(range).unsafeArray(),
                    nonExclusive);
        } catch (RocksDBException e) {
            LOG.info("could not compact the deleted range of a region: {}", e.getMessage());
        }
    }

    /**
     * Moves SST files into the database. Their entries overwrite existing entries with the same
     * keys. Flushes first if the WAL has unflushed writes, and blocks WAL writes while it ingests.
     */
    public void ingest(ColumnFamily family, List<String> files) throws RocksDBException {
        buffered.drain();
        try (IngestExternalFileOptions options =
                new IngestExternalFileOptions().setMoveFiles(true)) {
            wal.ingest(
                    this::flushMemtables,
                    () -> rocks.ingestExternalFile(handle(family), files, options));
        }
    }

    /** Returns the options for writing SST files that this store can ingest. */
    public Options sstOptions() {
        return new Options(rocksOptions.database(), rocksOptions.family());
    }

    /**
     * Returns the approximate size of each range in the SST files and memtables, without the write
     * buffer.
     */
    public long[] approximateBytes(ColumnFamily family, List<KeyRange> ranges) {
        return approximate(family, ranges, INCLUDE_FILES, INCLUDE_MEMTABLES);
    }

    /** Returns the approximate size of a range in the SST files alone. */
    public long approximateFileBytes(ColumnFamily family, KeyRange range) {
        return approximate(family, List.of(range), INCLUDE_FILES)[0];
    }

    private long[] approximate(
            ColumnFamily family, List<KeyRange> ranges, SizeApproximationFlag... sources) {
        List<Slice> bounds = new ArrayList<>();
        try {
            List<Range> nativeRanges = new ArrayList<>();
            for (KeyRange range : ranges) {
                Slice start = new Slice(range.startInclusive().unsafeArray());
                bounds.add(start);
                if (!range.isEmpty()) {
                    bounds.add(new Slice(KeyRangeSet.endOf(range).unsafeArray()));
                }
                nativeRanges.add(
                        new Range(start, bounds.getLast())); // an empty range ends at its start
            }
            return rocks.getApproximateSizes(handle(family), nativeRanges, sources);
        } finally {
            bounds.forEach(Slice::close);
        }
    }

    /** Pauses or resumes flushes and compactions. Pausing waits for the running ones. */
    public void setBackgroundWorkPaused(boolean paused) {
        try {
            if (paused) {
                rocks.pauseBackgroundWork();
            } else {
                rocks.continueBackgroundWork();
            }
        } catch (RocksDBException e) {
            throw RocksErrors.onOpen(directory, e);
        }
    }

    /** Returns the current value of a statistic. Does not read the disk. */
    public long statistic(RocksStatistic statistic) {
        try {
            return switch (statistic) {
                case SST_BYTES -> property("rocksdb.live-sst-files-size");
                case LEVEL0_FILES -> maxLevel0Files();
                case MEMTABLE_BYTES -> property("rocksdb.cur-size-all-mem-tables");
                case PENDING_COMPACTION_BYTES ->
                        property("rocksdb.estimate-pending-compaction-bytes");
                // Every column family reports the same value for the following properties.
                case BLOCK_CACHE_BYTES -> rocks.getLongProperty("rocksdb.block-cache-usage");
                case RUNNING_COMPACTIONS ->
                        rocks.getLongProperty("rocksdb.num-running-compactions");
                case RUNNING_FLUSHES -> rocks.getLongProperty("rocksdb.num-running-flushes");
                case WRITE_STALL ->
                        Long.signum(
                                rocks.getLongProperty("rocksdb.is-write-stopped")
                                        + rocks.getLongProperty(
                                                "rocksdb.actual-delayed-write-rate"));
                case BACKGROUND_ERRORS -> rocks.getLongProperty(WriteStallRetry.BACKGROUND_ERRORS);
            };
        } catch (RocksDBException e) {
            throw RocksErrors.onRead(directory, e);
        }
    }

    private long maxLevel0Files() {
        return handles.keySet().stream().mapToLong(this::level0Files).max().orElse(0);
    }

    /** Returns the files on level 0, counting more for files that hold large values. */
    public long compactionBacklog() {
        return largeValues.scaleToStopThreshold(maxLevel0Files());
    }

    public LargeValueLimiter largeValues() {
        return largeValues;
    }

    long level0Files(ColumnFamily family) {
        return property(family, "rocksdb.num-files-at-level0");
    }

    long unflushedMemtables(ColumnFamily family) {
        return property(family, "rocksdb.num-immutable-mem-table");
    }

    private long property(ColumnFamily family, String name) {
        try {
            return Long.parseLong(rocks.getProperty(handle(family), name));
        } catch (RocksDBException e) {
            throw RocksErrors.onRead(directory, e);
        }
    }

    /** Returns the sum of a numeric RocksDB property over all column families. */
    public long property(String name) {
        try {
            long sum = 0;
            for (ColumnFamilyHandle handle : handles.values()) {
                sum += rocks.getLongProperty(handle, name);
            }
            return sum;
        } catch (RocksDBException e) {
            throw RocksErrors.onRead(directory, e);
        }
    }

    /**
     * Stops RocksDB from deleting files, and from creating files once its running jobs finish. Call
     * it instead of {@link #close} if the data directory has been replaced. The native memory is
     * not freed. Idempotent.
     */
    public void abandon() {
        if (abandoned.compareAndSet(false, true)) {
            RocksDirectory.abandon(rocks, directory);
        }
    }

    @Override
    public void close() {
        buffered.close();
        wal.close();
        handles.values().forEach(ColumnFamilyHandle::close);
        rocks.close();
        readLatest.close();
        syncedWrite.close();
        unsyncedWrite.close();
        noWalWrite.close();
        readFlushed.close();
        flushNow.close();
        rocksOptions.close();
    }
}
