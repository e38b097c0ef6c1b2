package io.flaredb.storage.rocks;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.RocksErrors;
import io.flaredb.storage.StorageException;
import io.flaredb.storage.StorageOptions;
import io.flaredb.storage.buffer.SortedRun;
import io.flaredb.storage.buffer.WriteBuffer;
import io.flaredb.storage.cache.RowCache;
import io.flaredb.storage.datadir.DataDirectory;
import io.flaredb.storage.datadir.DiskSpaceMonitor;
import io.flaredb.storage.datadir.GroupSync;
import io.flaredb.storage.engine.RocksHandle;
import io.flaredb.storage.mutation.KeyRangeSet;
import io.flaredb.storage.mutation.Mutation;
import io.flaredb.storage.mutation.WriteSet;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;
import org.rocksdb.ColumnFamilyDescriptor;
import org.rocksdb.ColumnFamilyHandle;
import org.rocksdb.CompactRangeOptions;
import org.rocksdb.DBOptions;
import org.rocksdb.FlushOptions;
import org.rocksdb.Holder;
import org.rocksdb.IngestExternalFileOptions;
import org.rocksdb.Options;
import org.rocksdb.Range;
import org.rocksdb.ReadOptions;
import org.rocksdb.ReadTier;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;
import org.rocksdb.RocksIterator;
import org.rocksdb.SizeApproximationFlag;
import org.rocksdb.Snapshot;
import org.rocksdb.WriteBatch;
import org.rocksdb.WriteOptions;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * An open RocksDB with its column families. Owns all native memory that goes with it.
 *
 * <p>Thread-safe, except that nothing may run while it is closed, or afterwards: RocksDB would
 * touch freed memory. {@link RocksHandle} sees to that.
 */
public final class RocksStore implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(RocksStore.class);

    private final Path folder;
    private final AtomicBoolean abandoned = new AtomicBoolean();
    private final RocksOptionsFactory tuning;
    private final RocksDB rocks;
    private final GroupSync<RocksDBException> sync;
    private final WriteStallRetry patience;
    private final RowCache cache;
    private final WriteBuffer pending;
    private final Map<ColumnFamily, ColumnFamilyHandle> handles = new EnumMap<>(ColumnFamily.class);
    private final ReadOptions readLatest = new ReadOptions();
    private final WriteOptions syncedOrStalled =
            new WriteOptions().setSync(true).setNoSlowdown(true);
    private final WriteOptions loggedOrStalled = new WriteOptions().setNoSlowdown(true);

    /** Nor may these wait inside RocksDB: its recovery from a full disk would wait for them. */
    private final WriteOptions unlogged =
            new WriteOptions().setDisableWAL(true).setNoSlowdown(true);

    private final ReadOptions readFlushed = new ReadOptions().setReadTier(ReadTier.PERSISTED_TIER);
    private final FlushOptions flushNow =
            new FlushOptions().setWaitForFlush(true).setAllowWriteStall(true);

    private RocksStore(
            Path folder,
            DiskSpaceMonitor space,
            RocksOptionsFactory tuning,
            RocksDB rocks,
            RowCache cache,
            long pendingBytes) {
        this.folder = folder;
        this.tuning = tuning;
        this.rocks = rocks;
        this.sync = new GroupSync<>(rocks::syncWal, RocksStore::syncFailure);
        this.patience =
                new WriteStallRetry(
                        () -> property(WriteStallRetry.BACKGROUND_ERRORS),
                        () -> space.problem() == null,
                        System::nanoTime);
        this.cache = cache;
        this.pending = new WriteBuffer(this::writeSettled, pendingBytes);
    }

    /**
     * Opens the column families that are there; creates a database with only RAW if none is.
     *
     * @param cache is kept as the records are; not closed with the database
     */
    public static RocksStore open(DataDirectory folder, StorageOptions options, RowCache cache) {
        return open(folder, options, cache, RocksDB::open);
    }

    /** The same without writing a byte: what writes would change stays in memory. */
    public static RocksStore openReadOnly(
            DataDirectory folder, StorageOptions options, RowCache cache) {
        return open(folder, options, cache, RocksDB::openReadOnly);
    }

    private interface Opener {
        RocksDB open(
                DBOptions options,
                String path,
                List<ColumnFamilyDescriptor> families,
                List<ColumnFamilyHandle> handles)
                throws RocksDBException;
    }

    private static RocksStore open(
            DataDirectory folder, StorageOptions options, RowCache cache, Opener opener) {
        List<ColumnFamily> present = presentFamilies(folder);
        RocksOptionsFactory tuning = new RocksOptionsFactory(options);
        try {
            List<ColumnFamilyDescriptor> descriptors = new ArrayList<>();
            for (ColumnFamily family : present) {
                descriptors.add(new ColumnFamilyDescriptor(family.nameBytes(), tuning.family()));
            }
            List<ColumnFamilyHandle> handles = new ArrayList<>();
            RocksStore database =
                    new RocksStore(
                            folder.path(),
                            new DiskSpaceMonitor(folder, options),
                            tuning,
                            opener.open(
                                    tuning.database(),
                                    folder.path().toString(),
                                    descriptors,
                                    handles),
                            cache,
                            options.pendingBytes(Runtime.getRuntime().maxMemory()));
            for (int i = 0; i < present.size(); i++) {
                database.handles.put(present.get(i), handles.get(i));
            }
            return database;
        } catch (RocksDBException e) {
            tuning.close();
            throw RocksErrors.onOpen(folder.path(), e);
        }
    }

    private static List<ColumnFamily> presentFamilies(DataDirectory folder) {
        if (!RocksDirectory.hasDatabase(folder.path())) {
            return List.of(ColumnFamily.RAW);
        }
        RocksDirectory.verifyWals(folder.path());
        return storedFamilies(folder.path());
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

    public void createFamily(ColumnFamily family) {
        try {
            handles.put(
                    family,
                    rocks.createColumnFamily(
                            new ColumnFamilyDescriptor(family.nameBytes(), tuning.family())));
        } catch (RocksDBException e) {
            throw RocksErrors.onOpen(folder, e);
        }
    }

    public ColumnFamilyHandle handle(ColumnFamily family) {
        ColumnFamilyHandle handle = handles.get(family);
        if (handle == null) {
            throw new IllegalStateException("no column family " + family.familyName());
        }
        return handle;
    }

    /** What was written last of a record, if it waits to go to RocksDB. Never waits itself. */
    public @Nullable Mutation pending(ColumnFamily family, Bytes key) {
        return pending.find(family, key);
    }

    /** Changes nothing, but what memory has of these records is quicker to read just afterwards. */
    public void prefetch(ColumnFamily family, List<Bytes> keys) {
        pending.prefetch(family, keys);
        cache.prefetch(family, keys);
    }

    /** The latest committed value; null if there is none. */
    public byte @Nullable [] get(ColumnFamily family, byte[] key) {
        Mutation last = pending.find(family, Bytes.wrap(key));
        return last == null ? get(family, readLatest, key) : last.stored();
    }

    /**
     * The same if no disk has to be asked for it; null: there is none, or it would have to be, or
     * it is empty.
     */
    public byte @Nullable [] getFromMemory(ColumnFamily family, byte[] key) {
        Mutation last = pending.find(family, Bytes.wrap(key));
        if (last != null) {
            return last.stored();
        }
        Holder<byte[]> value = new Holder<>();
        // Its own verdict is not heeded: it calls damaged keys absent. Nor is an empty value: it
        // makes one up where a table's index is not in memory (facebook/rocksdb issue 12921).
        if (!rocks.keyMayExist(handle(family), key, value)) {
            return null;
        }
        byte[] found = value.getValue();
        return found == null || found.length == 0 ? null : found;
    }

    /** What the options say: a {@link #snapshot}, or what is on disk. */
    public byte @Nullable [] get(ColumnFamily family, ReadOptions how, byte[] key) {
        try {
            return rocks.get(handle(family), how, key);
        } catch (RocksDBException e) {
            throw RocksErrors.onRead(folder, e);
        }
    }

    /** An iterator over one snapshot, taken now if the options have none; the caller closes it. */
    public RocksIterator iterator(ColumnFamily family, ReadOptions how) {
        if (how.snapshot() == null) {
            settleForReading();
        }
        return rocks.newIterator(handle(family), how);
    }

    /** Opens a cursor that sees every write committed so far. The caller must close it. */
    public RangeCursor cursor(ColumnFamily family, KeyRange range, boolean reverse) {
        return new RangeCursor(this, family, range, readLatest, reverse);
    }

    private void settleForReading() {
        try {
            pending.drain();
        } catch (RocksDBException e) {
            throw RocksErrors.onRead(folder, e);
        }
    }

    /**
     * @throws StorageException if the iterator stopped because of an error, not of its range's end
     */
    public void checkEnd(RocksIterator iterator) {
        try {
            iterator.status();
        } catch (RocksDBException e) {
            throw RocksErrors.onRead(folder, e);
        }
    }

    /** Whether no column family has a record. */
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

    public Snapshot snapshot() {
        settleForReading();
        return rocks.getSnapshot();
    }

    public void release(Snapshot snapshot) {
        rocks.releaseSnapshot(snapshot);
    }

    /**
     * Writes all of {@code batch} or nothing. Durable when it returns.
     *
     * <p>While flushing or compacting doesn't keep up, it waits, see {@link WriteStallRetry}.
     *
     * @throws RocksDBException with {@link RocksErrors#isStall} if it waited in vain and has
     *     written nothing
     */
    public void write(WriteBatch batch) throws RocksDBException {
        pending.drain();
        patience.insist(() -> rocks.write(syncedOrStalled, batch));
    }

    /** Writes a write set atomically and durably, like {@link #write(WriteBatch)}. */
    public void write(WriteSet writes) throws RocksDBException {
        writeThrough(plan(writes), this::write);
    }

    /**
     * As {@link #write(WriteBatch)}, but others read it before it is durable, and writes to memory
     * do not wait for the disk meanwhile: RocksDB lets no write begin while one syncs. Not for
     * records that are written without a log as well: those may reach RocksDB later.
     */
    public void writeThenSync(WriteBatch batch) throws RocksDBException {
        patience.insist(() -> rocks.write(loggedOrStalled, batch));
        sync.await();
    }

    /**
     * Writes a write set atomically, without the WAL. A crash loses it unless it has been flushed.
     * Waits during a write stall, without a time limit unless a flush or compaction fails.
     */
    public void writeUnlogged(WriteSet writes) throws RocksDBException {
        WritePlan plan = plan(writes);
        if (plan.tombstones().isEmpty()) {
            pending.add(plan.mutations());
        } else {
            writeThrough(plan, this::writeToMemory);
        }
    }

    private WritePlan plan(WriteSet writes) throws RocksDBException {
        if (!writes.hasRangeDeletions()) {
            return new WritePlan(List.of(), writes.mutations());
        }
        // A buffered put would escape the deletion and reach RocksDB after it.
        pending.drain();
        Snapshot snapshot = rocks.getSnapshot();
        try {
            return WritePlan.of(writes, this, snapshot);
        } finally {
            release(snapshot);
        }
    }

    private interface Writing {
        void of(WriteBatch batch) throws RocksDBException;
    }

    /** Writes directly to RocksDB, bypassing the write buffer, and keeps the row cache coherent. */
    private void writeThrough(WritePlan plan, Writing writing) throws RocksDBException {
        try (WriteBatch batch = new WriteBatch()) {
            plan.addTo(batch, this);
            if (plan.invalidatesRowCache()) {
                cache.emptyAround(() -> writing.of(batch));
                return;
            }
            boolean done = false;
            cache.shut(plan.mutations());
            try {
                writing.of(batch);
                done = true;
            } finally {
                cache.open(plan.mutations(), done);
            }
        }
    }

    /** Until it returns, reads find these records pending and do not ask the cache. */
    private void writeSettled(SortedRun inOrder) throws RocksDBException {
        Map<ColumnFamily, Integer> ids = new EnumMap<>(ColumnFamily.class);
        handles.forEach((family, handle) -> ids.put(family, handle.getID()));
        try (WriteBatch batch = new WriteBatch(inOrder.asBatch(ids))) {
            writeToMemory(batch);
        }
        cache.replace(inOrder.inAnyOrder());
    }

    private void writeToMemory(WriteBatch batch) throws RocksDBException {
        patience.insistOnMemory(() -> patience.outlastFullDisk(() -> rocks.write(unlogged, batch)));
    }

    /** What a crash right now would leave, as far as records written without a log go. */
    public byte @Nullable [] getFlushed(ColumnFamily family, byte[] key) {
        return get(family, readFlushed, key);
    }

    /** Brings all that was written to disk: every column family or none. */
    public void flush() throws RocksDBException {
        pending.drain();
        patience.outlastFullDisk(() -> rocks.flush(flushNow, List.copyOf(handles.values())));
    }

    /**
     * Makes room where a range was deleted. Else many tables that come there lie above the deletion
     * on level 0, where 36 of them stop all writes until they are compacted. Takes as long as
     * reading what was deleted; that it fails only costs the time later.
     */
    public void compact(ColumnFamily family, KeyRange range) {
        try (CompactRangeOptions besideOthers =
                new CompactRangeOptions().setExclusiveManualCompaction(false)) {
            pending.drain(); // it may hold the deletions
            rocks.compactRange(
                    handle(family),
                    range.startInclusive().unsafeArray(),
                    KeyRangeSet.endOf(range).unsafeArray(),
                    besideOthers);
        } catch (RocksDBException e) {
            LOG.info("what was deleted of a region is not compacted: {}", e.getMessage());
        }
    }

    /** Takes over tables made by a table writer; their records hide older ones of the same keys. */
    public void ingest(ColumnFamily family, List<String> files) throws RocksDBException {
        pending.drain();
        try (IngestExternalFileOptions options =
                new IngestExternalFileOptions().setMoveFiles(true)) {
            rocks.ingestExternalFile(handle(family), files, options);
        }
    }

    /** The options a table must be written with to be ingested. */
    public Options tableOptions() {
        return new Options(tuning.database(), tuning.family());
    }

    public long[] approximateSizesBytes(ColumnFamily family, List<Range> ranges) {
        settleForReading();
        return rocks.getApproximateSizes(
                handle(family),
                ranges,
                SizeApproximationFlag.INCLUDE_FILES,
                SizeApproximationFlag.INCLUDE_MEMTABLES);
    }

    /** The sum over all column families of one of RocksDB's own numbers. */
    public long property(String name) {
        try {
            long sum = 0;
            for (ColumnFamilyHandle handle : handles.values()) {
                sum += rocks.getLongProperty(handle, name);
            }
            return sum;
        } catch (RocksDBException e) {
            throw RocksErrors.onRead(folder, e);
        }
    }

    /**
     * To be called where another folder has come to this one's path, instead of {@link #close}:
     * RocksDB deletes no file any more, and begins none once what is running is done. Its memory is
     * not given back. Repeating it does nothing.
     */
    public void abandon() {
        if (abandoned.compareAndSet(false, true)) {
            RocksDirectory.abandon(rocks, folder);
        }
    }

    @Override
    public void close() {
        pending.close();
        handles.values().forEach(ColumnFamilyHandle::close);
        rocks.close();
        readLatest.close();
        syncedOrStalled.close();
        loggedOrStalled.close();
        unlogged.close();
        readFlushed.close();
        flushNow.close();
        tuning.close();
    }
}
