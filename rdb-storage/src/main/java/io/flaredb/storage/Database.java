package io.flaredb.storage;

import io.flaredb.bytes.Bytes;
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
 * touch freed memory. {@link LiveDatabase} sees to that.
 */
final class Database implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(Database.class);

    private final Path folder;
    private final AtomicBoolean abandoned = new AtomicBoolean();
    private final Tuning tuning;
    private final RocksDB rocks;
    private final SharedSync sync;
    private final StallPatience patience;
    private final RecordCache cache;
    private final PendingRecords pending;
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

    private Database(
            Path folder,
            FreeSpace space,
            Tuning tuning,
            RocksDB rocks,
            RecordCache cache,
            long pendingBytes) {
        this.folder = folder;
        this.tuning = tuning;
        this.rocks = rocks;
        this.sync = new SharedSync(rocks::syncWal);
        this.patience =
                new StallPatience(
                        () -> property(StallPatience.BACKGROUND_ERRORS),
                        () -> space.problem() == null,
                        System::nanoTime);
        this.cache = cache;
        this.pending = new PendingRecords(this::writeSettled, pendingBytes);
    }

    /**
     * Opens the column families that are there; creates a database with only RAW if none is.
     *
     * @param cache is kept as the records are; not closed with the database
     */
    static Database open(DataFolder folder, StorageOptions options, RecordCache cache) {
        return open(folder, options, cache, RocksDB::open);
    }

    /** The same without writing a byte: what writes would change stays in memory. */
    static Database openReadOnly(DataFolder folder, StorageOptions options, RecordCache cache) {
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

    private static Database open(
            DataFolder folder, StorageOptions options, RecordCache cache, Opener opener) {
        List<ColumnFamily> present = presentFamilies(folder);
        Tuning tuning = new Tuning(options);
        try {
            List<ColumnFamilyDescriptor> descriptors = new ArrayList<>();
            for (ColumnFamily family : present) {
                descriptors.add(new ColumnFamilyDescriptor(family.nameBytes(), tuning.family()));
            }
            List<ColumnFamilyHandle> handles = new ArrayList<>();
            Database database =
                    new Database(
                            folder.path(),
                            new FreeSpace(folder, options),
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
            throw RocksFailure.onOpen(folder.path(), e);
        }
    }

    private static List<ColumnFamily> presentFamilies(DataFolder folder) {
        if (!folder.hasDatabase()) {
            return List.of(ColumnFamily.RAW);
        }
        folder.checkLogs();
        return StoredFamilies.list(folder.path());
    }

    Set<ColumnFamily> missingFamilies() {
        Set<ColumnFamily> missing = EnumSet.allOf(ColumnFamily.class);
        missing.removeAll(handles.keySet());
        return missing;
    }

    void createFamily(ColumnFamily family) {
        try {
            handles.put(
                    family,
                    rocks.createColumnFamily(
                            new ColumnFamilyDescriptor(family.nameBytes(), tuning.family())));
        } catch (RocksDBException e) {
            throw RocksFailure.onOpen(folder, e);
        }
    }

    ColumnFamilyHandle handle(ColumnFamily family) {
        ColumnFamilyHandle handle = handles.get(family);
        if (handle == null) {
            throw new IllegalStateException("no column family " + family.familyName());
        }
        return handle;
    }

    /** What was written last of a record, if it waits to go to RocksDB. Never waits itself. */
    @Nullable RecordChange pending(ColumnFamily family, Bytes key) {
        return pending.find(family, key);
    }

    /** Changes nothing, but what memory has of these records is quicker to read just afterwards. */
    void prefetch(ColumnFamily family, List<Bytes> keys) {
        pending.prefetch(family, keys);
        cache.prefetch(family, keys);
    }

    /** The latest committed value; null if there is none. */
    byte @Nullable [] get(ColumnFamily family, byte[] key) {
        RecordChange last = pending.find(family, Bytes.wrap(key));
        return last == null ? get(family, readLatest, key) : last.stored();
    }

    /**
     * The same if no disk has to be asked for it; null: there is none, or it would have to be, or
     * it is empty.
     */
    byte @Nullable [] getFromMemory(ColumnFamily family, byte[] key) {
        RecordChange last = pending.find(family, Bytes.wrap(key));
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
    byte @Nullable [] get(ColumnFamily family, ReadOptions how, byte[] key) {
        try {
            return rocks.get(handle(family), how, key);
        } catch (RocksDBException e) {
            throw RocksFailure.onRead(folder, e);
        }
    }

    /** An iterator over one snapshot, taken now if the options have none; the caller closes it. */
    RocksIterator iterator(ColumnFamily family, ReadOptions how) {
        if (how.snapshot() == null) {
            settleForReading();
        }
        return rocks.newIterator(handle(family), how);
    }

    private void settleForReading() {
        try {
            pending.settle();
        } catch (RocksDBException e) {
            throw RocksFailure.onRead(folder, e);
        }
    }

    /**
     * @throws StorageException if the iterator stopped because of an error, not of its range's end
     */
    void checkEnd(RocksIterator iterator) {
        try {
            iterator.status();
        } catch (RocksDBException e) {
            throw RocksFailure.onRead(folder, e);
        }
    }

    /** Whether no column family has a record. */
    boolean isEmpty() {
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

    Snapshot snapshot() {
        settleForReading();
        return rocks.getSnapshot();
    }

    void release(Snapshot snapshot) {
        rocks.releaseSnapshot(snapshot);
    }

    /**
     * Writes all of {@code batch} or nothing. Durable when it returns.
     *
     * <p>While flushing or compacting doesn't keep up, it waits, see {@link StallPatience}.
     *
     * @throws RocksDBException with {@link RocksFailure#isStall} if it waited in vain and has
     *     written nothing
     */
    void write(WriteBatch batch) throws RocksDBException {
        pending.settle();
        patience.insist(() -> rocks.write(syncedOrStalled, batch));
    }

    /** The same for a batch of records. */
    void write(Effects effects) throws RocksDBException {
        writeAtOnce(effects, this::write);
    }

    /**
     * As {@link #write(WriteBatch)}, but others read it before it is durable, and writes to memory
     * do not wait for the disk meanwhile: RocksDB lets no write begin while one syncs. Not for
     * records that are written without a log as well: those may reach RocksDB later.
     */
    void writeThenSync(WriteBatch batch) throws RocksDBException {
        patience.insist(() -> rocks.write(loggedOrStalled, batch));
        sync.join();
    }

    /**
     * Writes all of {@code effects} or nothing, in memory: lost in a crash unless it was flushed
     * before. While flushing or compacting doesn't keep up, it waits, without limit unless they
     * fail.
     */
    void writeUnlogged(Effects effects) throws RocksDBException {
        if (effects.cleared().isEmpty()) {
            pending.add(effects.changes());
            return;
        }
        pending.settle(); // what is deleted may be there
        writeAtOnce(effects, this::writeToMemory);
    }

    private interface Writing {
        void of(WriteBatch batch) throws RocksDBException;
    }

    private void writeAtOnce(Effects effects, Writing writing) throws RocksDBException {
        boolean done = false;
        cache.shut(effects.changes());
        try (WriteBatch batch = new WriteBatch()) {
            for (RecordChange change : effects.changes()) {
                change.fill(this, batch);
            }
            for (RangeDeletion deletion : effects.cleared()) {
                deletion.fill(this, batch);
            }
            writing.of(batch);
            done = true;
        } finally {
            cache.open(effects.changes(), done);
        }
    }

    /** Until it returns, reads find these records pending and do not ask the cache. */
    private void writeSettled(SortedRecords inOrder) throws RocksDBException {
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
    byte @Nullable [] getFlushed(ColumnFamily family, byte[] key) {
        return get(family, readFlushed, key);
    }

    /** Brings all that was written to disk: every column family or none. */
    void flush() throws RocksDBException {
        pending.settle();
        patience.outlastFullDisk(() -> rocks.flush(flushNow, List.copyOf(handles.values())));
    }

    /**
     * Makes room where a range was deleted. Else many tables that come there lie above the deletion
     * on level 0, where 36 of them stop all writes until they are compacted. Takes as long as
     * reading what was deleted; that it fails only costs the time later.
     */
    void compact(RangeDeletion done) {
        try (CompactRangeOptions besideOthers =
                new CompactRangeOptions().setExclusiveManualCompaction(false)) {
            rocks.compactRange(
                    handle(done.family()),
                    done.startInclusive(),
                    done.endExclusive(),
                    besideOthers);
        } catch (RocksDBException e) {
            LOG.info("what was deleted of a region is not compacted: {}", e.getMessage());
        }
    }

    /** Takes over tables made by a table writer; their records hide older ones of the same keys. */
    void ingest(ColumnFamily family, List<String> files) throws RocksDBException {
        pending.settle();
        try (IngestExternalFileOptions options =
                new IngestExternalFileOptions().setMoveFiles(true)) {
            rocks.ingestExternalFile(handle(family), files, options);
        }
    }

    /** The options a table must be written with to be ingested. */
    Options tableOptions() {
        return new Options(tuning.database(), tuning.family());
    }

    long[] approximateSizesBytes(ColumnFamily family, List<Range> ranges) {
        settleForReading();
        return rocks.getApproximateSizes(
                handle(family),
                ranges,
                SizeApproximationFlag.INCLUDE_FILES,
                SizeApproximationFlag.INCLUDE_MEMTABLES);
    }

    /** The sum over all column families of one of RocksDB's own numbers. */
    long property(String name) {
        try {
            long sum = 0;
            for (ColumnFamilyHandle handle : handles.values()) {
                sum += rocks.getLongProperty(handle, name);
            }
            return sum;
        } catch (RocksDBException e) {
            throw RocksFailure.onRead(folder, e);
        }
    }

    /**
     * To be called where another folder has come to this one's path, instead of {@link #close}:
     * RocksDB deletes no file any more, and begins none once what is running is done. Its memory is
     * not given back. Repeating it does nothing.
     */
    void abandon() {
        if (abandoned.compareAndSet(false, true)) {
            Thread.ofPlatform().daemon().name("abandon-rocksdb").start(this::abandonNow);
        }
    }

    private void abandonNow() {
        try {
            rocks.disableFileDeletions();
            rocks.pauseBackgroundWork(); // waits for it
        } catch (RocksDBException e) {
            LOG.warn("RocksDB goes on in {}: {}", folder, e.getMessage()); // read-only, then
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
