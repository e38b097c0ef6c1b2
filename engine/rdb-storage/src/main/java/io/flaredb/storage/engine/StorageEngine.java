package io.flaredb.storage.engine;

import static java.util.Objects.requireNonNull;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.DataDirectoryInUseException;
import io.flaredb.storage.DataDirectoryUnusableException;
import io.flaredb.storage.DiskWriteException;
import io.flaredb.storage.NotWritableException;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.ReadFailedException;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.RocksStatistic;
import io.flaredb.storage.ScanPage;
import io.flaredb.storage.StorageOptions;
import io.flaredb.storage.StorageStats;
import io.flaredb.storage.WriteFailedException;
import io.flaredb.storage.cas.CasHeader;
import io.flaredb.storage.cas.CasOutcome;
import io.flaredb.storage.cas.CasRecord;
import io.flaredb.storage.cas.CasValue;
import io.flaredb.storage.cas.DeadlineConverter;
import io.flaredb.storage.cas.ExpiryEntry;
import io.flaredb.storage.datadir.DataDirectory;
import io.flaredb.storage.datadir.DiskSpaceMonitor;
import io.flaredb.storage.meta.ApplyState;
import io.flaredb.storage.meta.MetadataCache;
import io.flaredb.storage.meta.ProcessRole;
import io.flaredb.storage.meta.RegionMetadata;
import io.flaredb.storage.meta.StateKey;
import io.flaredb.storage.meta.StateValue;
import io.flaredb.storage.meta.StoreIdentity;
import io.flaredb.storage.mutation.Mutation;
import io.flaredb.storage.mutation.WriteSet;
import io.flaredb.storage.raftlog.RaftLogStore;
import io.flaredb.storage.rocks.EntrySnapshot;
import io.flaredb.storage.rocks.NativeLibrary;
import io.flaredb.storage.rocks.RocksDirectory;
import io.flaredb.storage.rocks.RocksStore;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteBatch;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The storage engine of one data directory. It holds the raw and CAS entries and the metadata of
 * the store and its regions.
 *
 * <p>Writes are synced to the WAL before they return, except for those made through {@link
 * #replicas()}, which rely on the Raft log. Synced writes are serialized by a writer lock, which is
 * held for one call, or from {@link #newBatch} until the batch is closed. Any thread may read. Each
 * read sees committed data at a single point in time.
 *
 * <p>After a failed write, reads continue and writes throw {@link NotWritableException}. Later
 * writes check whether the disk has recovered, so no restart is needed.
 *
 * <p>All reads and writes throw {@link IllegalStateException} after the engine is closed, {@link
 * DataCorruptionException} on a checksum mismatch, and {@link ReadFailedException} if the disk
 * cannot be read.
 */
public final class StorageEngine extends AbstractKvView implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(StorageEngine.class);

    private final DataDirectory directory;
    private final RocksHandle rocks;
    private final RaftLogStore log;
    private final KvReader reader;
    private final ExtensionStorage extensions;
    private final LeaseKeyIndex leaseKeys = new LeaseKeyIndex(this);
    private final MetadataCache state = new MetadataCache();
    private final WriteFailureGuard guard;
    private final DiskSpaceMonitor space;
    private final ReplicaStorage replicas;
    private final RaftLogRegistry raftLogs;
    private final DiskSpaceGuard spaceGuard;
    private final InstallStateStore installStates;
    private final RegionExporter exporter;
    private final SnapshotInstaller installer;
    private final ReplicaDestroyer destroyer;
    private final HistoryStorage history;
    private final ReentrantLock writer = new ReentrantLock();
    private @Nullable StorageBatch openBatch; // guarded by writer

    private StorageEngine(
            DataDirectory directory, StorageOptions options, RocksHandle rocks, RaftLogStore log) {
        this.directory = directory;
        this.rocks = rocks;
        this.log = log;
        this.reader = new KvReader(rocks);
        this.extensions = new ExtensionStorage(reader);
        this.guard = new WriteFailureGuard(directory, options, rocks);
        this.space = new DiskSpaceMonitor(directory, options);
        this.replicas = new ReplicaStorage(this, rocks, guard, space);
        this.raftLogs = new RaftLogRegistry(this, rocks, log, guard, space);
        this.spaceGuard = new DiskSpaceGuard(rocks, guard, space);
        this.installStates = new InstallStateStore(this, rocks);
        this.exporter = new RegionExporter(this, rocks, space, spaceGuard);
        this.installer = new SnapshotInstaller(this, rocks, guard, space, replicas, installStates);
        this.destroyer = new ReplicaDestroyer(this, guard, replicas, raftLogs, installStates);
        this.history = new HistoryStorage(rocks, replicas);
    }

    /**
     * Opens the store in {@code dataDir}, or creates one if the directory is absent or empty.
     *
     * @throws DataDirectoryInUseException if another engine in any process has the directory open
     * @throws DataDirectoryUnusableException if the path is not an accessible directory, or has
     *     unrelated files, an unknown column family or an unsupported format
     * @throws DataCorruptionException if the data is corrupt
     */
    public static StorageEngine open(Path dataDir, StorageOptions options) {
        return openFor(dataDir, options, null);
    }

    private static StorageEngine openFor(
            Path dataDir, StorageOptions requested, @Nullable ProcessRole expected) {
        NativeLibrary.require(dataDir);
        if (!DataDirectory.isDataDirectory(dataDir) && RocksDirectory.hasCurrentFile(dataDir)) {
            RocksStore.storedFamilies(dataDir); // an unknown column family is the clearer error
        }
        DataDirectory directory = DataDirectory.lock(dataDir);
        RocksHandle rocks = null;
        RaftLogStore log = null;
        try {
            StorageOptions options = requested.fittedToDisk(directory.diskBytes());
            DiskSpaceMonitor space = new DiskSpaceMonitor(directory, options);
            StoreFormat.check(directory.path(), space); // before any data is modified
            directory.deleteStaging(); // opening may need the space
            space.makeRoomForOpening();
            rocks = RocksHandle.open(directory, options);
            directory.markOpened();
            // A compaction of the data must not take the space that the log needs to open.
            boolean pause = !space.isAmple();
            if (pause) {
                rocks.run(store -> store.setBackgroundWorkPaused(true));
            }
            log = RaftLogOpener.open(directory, options, rocks, expected);
            if (pause) {
                rocks.run(store -> store.setBackgroundWorkPaused(false));
            }
            StorageEngine engine = new StorageEngine(directory, options, rocks, log);
            engine.loadState();
            return engine;
        } catch (RuntimeException | Error e) {
            if (log != null) {
                log.close();
            }
            if (rocks != null) {
                rocks.close();
            }
            directory.close();
            throw e;
        }
    }

    /**
     * Opens the store like {@link #open(Path, StorageOptions)} and checks its role. On a disk with
     * little free space, it also creates the reserve file.
     *
     * @throws DataDirectoryUnusableException if the directory belongs to a different role
     */
    public static StorageEngine open(Path dataDir, StorageOptions options, ProcessRole expected) {
        StorageEngine engine = openFor(dataDir, options, expected);
        engine.space.fillReserveFile();
        return engine;
    }

    /** Returns the format version of the data directory. */
    public int format() {
        return StateValue.toU32(StateKey.FORMAT, requireNonNull(rocks.get(StateKey.FORMAT)));
    }

    /**
     * Raises the directory's format, durably on return. Earlier releases then reject it. Call this
     * after the migrations, and before the first record of that format.
     */
    public void raiseFormat(int format) {
        int stored = format();
        if (stored < format) {
            withWriterLock(() -> putState(StateKey.FORMAT, StateValue.ofU32(format)));
            LOG.info(
                    "upgraded data directory {} from format {} to format {}",
                    directory.path(),
                    stored,
                    format);
        }
    }

    /** Returns the identity of the data directory, or empty if none has been written. */
    public Optional<StoreIdentity> identity() {
        return Optional.ofNullable(state.identity());
    }

    /**
     * Writes the identity of the data directory, durably on return.
     *
     * @throws IllegalArgumentException if it conflicts with the stored identity
     */
    public void writeIdentity(StoreIdentity next) {
        withWriterLock(() -> {
            StoreIdentity known = state.identity();
            if (known != null && !known.canChangeTo(next)) {
                throw new IllegalArgumentException(
                        "data directory "
                                + directory.path()
                                + " has the identity "
                                + known
                                + ", which cannot be changed to "
                                + next);
            }
            putState(StateKey.IDENTITY, StateValue.ofIdentity(next));
            state.identity(next);
        });
    }

    /**
     * Adds a region or updates its descriptor, durably on return.
     *
     * @param id must not be 0
     * @param descriptor opaque to the engine
     */
    public void putRegion(RegionId id, byte[] descriptor) {
        checkUserRegion(id);
        byte[] copy = descriptor.clone();
        withWriterLock(() -> {
            putState(new StateKey(id, StateKey.Kind.DESCRIPTOR), copy);
            state.descriptor(id, copy);
        });
    }

    /**
     * Deletes a region's descriptor, apply state and snapshot metadata, durably on return. Its data
     * and Raft log are not deleted.
     *
     * @param id must not be 0
     */
    public void removeRegion(RegionId id) {
        checkUserRegion(id);
        withWriterLock(() -> {
            write((database, batch) -> RegionMetadata.delete(database, batch, id));
            state.remove(id);
        });
    }

    /** Returns a copy of the descriptors of all regions. */
    public Map<RegionId, byte[]> regions() {
        return state.descriptors();
    }

    /**
     * Returns the index of the region's last committed log entry, unsigned, or 0 if there is none.
     */
    public long appliedIndex(RegionId id) {
        return applyState(id).appliedIndex();
    }

    /** Returns the region's committed applied index and version counters. */
    public ApplyState applyState(RegionId region) {
        return state.applyState(region);
    }

    /**
     * Checks that the data directory has not been replaced. Call it periodically, because an open
     * engine could corrupt the files of a replacement.
     *
     * @throws DataCorruptionException if a different directory is now at the path; the process must
     *     then exit
     */
    public void checkDirectoryNotReplaced() {
        try {
            directory.checkNotReplaced();
        } catch (DataCorruptionException e) {
            guard.failed(DiskWriteException.of(e)); // stops appends to the replaced directory
            log.abandon();
            rocks.run(RocksStore::abandon);
            throw e;
        }
    }

    /** Returns the applied state of replicated regions. */
    public ReplicaStorage replicas() {
        return replicas;
    }

    /** Returns the regions' Raft logs. */
    public RaftLogRegistry raftLogs() {
        return raftLogs;
    }

    /** Returns the checks that reject writes on a full or failed disk. */
    public DiskSpaceGuard spaceGuard() {
        return spaceGuard;
    }

    /** Returns the record of unfinished installs and destroyed replicas. */
    public InstallStateStore installStates() {
        return installStates;
    }

    /** Returns the exporter of regions' snapshots and checksums. */
    public RegionExporter exporter() {
        return exporter;
    }

    /** Returns the installer of snapshots. */
    public SnapshotInstaller installer() {
        return installer;
    }

    /** Returns the destroyer of replicas. */
    public ReplicaDestroyer destroyer() {
        return destroyer;
    }

    /** Returns the regions' watch history. */
    public HistoryStorage history() {
        return history;
    }

    /** Returns the monitor that decides which writes the free disk space permits. */
    public DiskSpaceMonitor diskSpace() {
        return space;
    }

    /**
     * Returns an empty staging directory for SST files on the engine's disk, creating it if
     * necessary.
     *
     * @param name identifies the directory; the same name always gives the same path
     */
    public Path staging(String name) {
        return directory.staging(name);
    }

    /**
     * Creates the reclaimer of a store's disk space. The caller must use only one at a time, and
     * close it before the engine.
     */
    public SpaceReclaimer newSpaceReclaimer() {
        return new SpaceReclaimer(directory, rocks, log, guard, space, spaceGuard);
    }

    /**
     * Starts a batch whose commit is durable on return. Blocks while another thread has such a
     * batch open.
     *
     * @param region the owner of the version counters; {@link RegionId#STORE} for data that is not
     *     divided into regions
     * @throws NotWritableException if writes are suspended
     * @throws IllegalStateException if this thread already has a batch open
     */
    public StorageBatch newBatch(RegionId region) {
        writer.lock();
        try {
            if (openBatch != null) {
                throw new IllegalStateException("this thread already has an open batch");
            }
            guard.ensureWritable(this::loadState);
            openBatch = new StorageBatch(this, region, true);
            return openBatch;
        } catch (RuntimeException | Error e) {
            writer.unlock();
            throw e;
        }
    }

    /**
     * Writes a raw key, durably on return. The write is not replicated, so do not use this method
     * on an engine that hosts regions.
     *
     * @throws IllegalArgumentException if the key or value exceeds {@link SizeLimits}
     * @throws NotWritableException if writes are suspended; the write had no effect
     * @throws WriteFailedException if the disk failed; the write may or may not have taken effect
     */
    public void put(Bytes key, Bytes value) {
        try (StorageBatch batch = newBatch(RegionId.STORE)) {
            batch.put(key, value);
            batch.commit();
        }
    }

    /**
     * Atomically writes a CAS key if it has the expected version. Durability, replication and
     * exceptions are as for {@link #put}.
     *
     * @param expectedVersion unsigned; 0 means that the key must be absent
     * @return the new version, or a conflict with the current version and value
     */
    public CasOutcome compareAndSwap(Bytes key, long expectedVersion, Bytes value) {
        try (StorageBatch batch = newBatch(RegionId.STORE)) {
            CasOutcome outcome = batch.compareAndSwap(key, expectedVersion, value);
            batch.commit();
            return outcome;
        }
    }

    /** Drains the write buffer and pins the current data. The caller must close the view. */
    public PinnedView pin() {
        return rocks.use(store -> new PinnedView(rocks, store, toRegionTime()));
    }

    /** Returns the value of a raw key, or null if the key is absent. */
    @Override
    public @Nullable Bytes get(Bytes key) {
        return reader.get(key);
    }

    /** Returns the version and value of a CAS key, or null if the key is absent. */
    @Override
    public @Nullable CasValue getVersioned(Bytes key) {
        return toRegionTime().value(key, reader.getVersioned(key));
    }

    /**
     * Reads a raw key like {@link #get}, but only from the write buffer and the row cache.
     *
     * @return null if the key is absent or the read would need RocksDB
     */
    public @Nullable Bytes getFromMemory(Bytes key) {
        return reader.getFromMemory(key);
    }

    /** Reads a CAS key without RocksDB, like {@link #getFromMemory}. */
    public @Nullable CasValue getVersionedFromMemory(Bytes key) {
        return toRegionTime().value(key, reader.getVersionedFromMemory(key));
    }

    /** Reads one page of raw entries in ascending order, with values; see {@link RangeScan}. */
    public ScanPage<RawEntry> scan(KeyRange range, int limit, long maxBytes) {
        return scan(new RangeScan(range, limit, maxBytes));
    }

    /**
     * Reads one page of a region's CAS entries, and its applied index at the same point in time.
     */
    public AppliedPage scanVersioned(RegionId region, RangeScan scan) {
        return atSnapshot(snapshot ->
                new AppliedPage(
                        KvReader.scan(snapshot, ColumnFamily.CAS, scan, KvReader::casEntry),
                        RegionMetadata.readAppliedIndex(snapshot, region)));
    }

    /**
     * Reads one page of the expiry index, which lists the CAS keys that expire, like {@link
     * #scan(RangeScan)}. It reads no values.
     */
    public ScanPage<ExpiryEntry> scanExpiries(KeyRange range, int limit, long maxBytes) {
        return scan(
                ColumnFamily.EXPIRY,
                new RangeScan(range, limit, maxBytes),
                (key, stored) ->
                        toRegionTime().indexEntry(CasRecord.decodeIndexEntry(key, stored)));
    }

    /** Returns the version and expiry of a CAS key, or {@link CasHeader#ABSENT}. */
    public CasHeader getHeader(Bytes key) {
        return toRegionTime().header(key, reader.header(key));
    }

    @Override
    <T extends @Nullable Object> T atSnapshot(Function<EntrySnapshot, T> query) {
        return reader.<T>atSnapshot(query);
    }

    @Override
    DeadlineConverter toRegionTime() {
        return DeadlineConverter.toRegionTime(state.deadlineOffsets());
    }

    /** Returns the reader for the entries of extensions. */
    public ExtensionStorage extensions() {
        return extensions;
    }

    /** Returns the stored form of a lease, or null if there is none. */
    @Override
    public @Nullable Bytes getLease(Bytes leaseId) {
        Bytes stored = reader.getLease(leaseId);
        return stored == null ? null : toRegionTime().lease(leaseId, stored);
    }

    /** Returns true if the write buffer has the deletion of a lease. Never blocks. */
    public boolean hasJustDeletedLease(Bytes leaseId) {
        Mutation last = rocks.buffered(ColumnFamily.LEASES, leaseId);
        return last != null && last.stored() == null;
    }

    /** Returns the index from leases to their keys. */
    public LeaseKeyIndex leaseKeys() {
        return leaseKeys;
    }

    /** Reads one page of leases, keyed by their IDs, like {@link #scan(RangeScan)}. */
    public ScanPage<RawEntry> scanLeases(KeyRange range, int limit, long maxBytes) {
        return scan(
                ColumnFamily.LEASES,
                new RangeScan(range, limit, maxBytes),
                (id, stored) -> new RawEntry(id, toRegionTime().lease(id, Bytes.wrap(stored))));
    }

    /** Returns the approximate size of a key range. Blocks during a write stall. */
    public long approximateSizeBytes(KeyRange range) {
        return approximateSizesBytes(List.of(range))[0];
    }

    /**
     * Returns the approximate size of the raw and CAS entries in each range: their compressed size
     * in SST files plus their size in memtables.
     */
    public long[] approximateSizesBytes(List<KeyRange> ranges) {
        return reader.approximateSizesBytes(ranges, /* drainFirst= */ true);
    }

    /**
     * Like {@link #approximateSizesBytes}, but omits the write buffer. Draining that often would
     * slow down the writes.
     */
    public long[] approximateUnbufferedSizesBytes(List<KeyRange> ranges) {
        return reader.approximateSizesBytes(ranges, /* drainFirst= */ false);
    }

    /** Returns an estimator for the sizes and split keys of ranges. */
    public RangeEstimator rangeEstimator() {
        return new RangeEstimator(rocks, reader);
    }

    /** Returns the current value of a RocksDB statistic. Does not read the disk. */
    public long statistic(RocksStatistic statistic) {
        return rocks.use(database -> database.statistic(statistic));
    }

    /**
     * Returns the number of files on level 0, weighted by the size of their values so that writes
     * stall at 64. Does not read the disk.
     */
    public long compactionBacklog() {
        return rocks.use(RocksStore::compactionBacklog);
    }

    /** Returns the current disk usage. */
    public StorageStats stats() {
        return rocks.use(database ->
                new StorageStats(
                        database.property("rocksdb.live-sst-files-size"),
                        directory.diskBytes(),
                        directory.freeBytes()));
    }

    /**
     * Waits for operations in flight, including other threads' open batches, and then releases the
     * data directory. Idempotent.
     */
    @Override
    public void close() {
        writer.lock();
        try {
            rocks.close();
            log.close();
            directory.close();
        } finally {
            writer.unlock();
        }
    }

    DataDirectory dataDirectory() {
        return directory;
    }

    RocksHandle rocks() {
        return rocks;
    }

    KvReader reader() {
        return reader;
    }

    /**
     * Writes {@code writes} atomically and publishes the region's new apply state.
     *
     * @param sync whether to sync the WAL; otherwise the write goes to memory only
     */
    void commit(
            boolean sync,
            WriteSet writes,
            Map<RegionId, ApplyState> neighbors,
            RegionId region,
            ApplyState applyState) {
        neighbors.forEach(
                (id, next) -> RegionMetadata.addChanges(writes, id, applyState(id), next));
        change(database -> {
            if (sync) {
                database.write(writes);
            } else {
                database.writeWithoutWal(writes);
            }
        });
        neighbors.forEach(state::applyState);
        state.applyState(region, applyState);
    }

    void release(StorageBatch batch) {
        if (openBatch == batch) {
            openBatch = null;
            writer.unlock();
        }
    }

    /** Adds changes to a RocksDB write batch. */
    interface BatchFiller {
        void fill(RocksStore database, WriteBatch batch) throws RocksDBException;
    }

    private void withWriterLock(Runnable change) {
        writer.lock();
        try {
            guard.ensureWritable(this::loadState);
            change.run();
        } finally {
            writer.unlock();
        }
    }

    private void putState(StateKey key, byte[] value) {
        write((database, batch) ->
                batch.put(database.handle(ColumnFamily.RAFT_STATE), key.encode(), value));
    }

    private void write(BatchFiller filler) {
        change(database -> {
            try (WriteBatch batch = new WriteBatch()) {
                filler.fill(database, batch);
                database.write(batch);
            }
        });
    }

    /**
     * Durably writes snapshot metadata or install state. Concurrent callers share an fsync (group
     * commit), and applying entries continues meanwhile.
     */
    void writeSynced(BatchFiller filler) {
        change(database -> {
            try (WriteBatch batch = new WriteBatch()) {
                filler.fill(database, batch);
                database.writeThenSync(batch);
            }
        });
    }

    /** A RocksDB write whose failure suspends further writes. */
    interface Change {
        void apply(RocksStore database) throws RocksDBException;
    }

    void change(Change change) {
        guard.checkNotSuspended();
        space.makeRoomFor(0);
        RocksDBException failure =
                rocks.<@Nullable RocksDBException>use(database -> {
                    try {
                        change.apply(database);
                        return null;
                    } catch (RocksDBException e) {
                        return e;
                    }
                });
        if (failure != null) {
            throw guard.failed(failure);
        }
    }

    private void loadState() {
        rocks.run(state::load);
    }

    private static void checkUserRegion(RegionId id) {
        if (id.equals(RegionId.STORE)) {
            throw new IllegalArgumentException("region ID is 0; it must be at least 1");
        }
    }
}
