package io.flaredb.storage.engine;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.storage.BatchPage;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.CountPage;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.DataDirectoryInUseException;
import io.flaredb.storage.DataDirectoryUnusableException;
import io.flaredb.storage.DiskWriteException;
import io.flaredb.storage.NotWritableException;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.ReadFailedException;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.ScanPage;
import io.flaredb.storage.StorageOptions;
import io.flaredb.storage.StorageStats;
import io.flaredb.storage.WriteFailedException;
import io.flaredb.storage.cas.CasEntry;
import io.flaredb.storage.cas.CasOutcome;
import io.flaredb.storage.cas.CasValue;
import io.flaredb.storage.datadir.DataDirectory;
import io.flaredb.storage.datadir.DiskSpaceMonitor;
import io.flaredb.storage.meta.ApplyState;
import io.flaredb.storage.meta.MetadataCache;
import io.flaredb.storage.meta.ProcessRole;
import io.flaredb.storage.meta.RegionMetadata;
import io.flaredb.storage.meta.StateKey;
import io.flaredb.storage.meta.StateValue;
import io.flaredb.storage.meta.StoreIdentity;
import io.flaredb.storage.mutation.WriteSet;
import io.flaredb.storage.raftlog.RaftLogStore;
import io.flaredb.storage.rocks.NativeLibrary;
import io.flaredb.storage.rocks.RocksDirectory;
import io.flaredb.storage.rocks.RocksStore;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.locks.ReentrantLock;
import org.jspecify.annotations.Nullable;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteBatch;

/**
 * One data folder, open: raw and compare-and-swap records, and what a store knows about itself and
 * its regions.
 *
 * <p>Every write is in RocksDB's log and synced when the method returns, except those made through
 * {@link #replicas()}, which has a log of its own. Reads see what is committed, each from one
 * snapshot, and may come from any thread. Writers take turns: each holds the writer lock for one
 * call, or from {@link #newBatch} until the batch is closed.
 *
 * <p>After a failed write reads go on, and writes are refused with {@link NotWritableException}
 * until the disk can be written again, which the next writer finds out; no restart is needed.
 *
 * <p>Every method that reads or writes records throws {@link IllegalStateException} once the engine
 * is closed, {@link DataCorruptionException} rather than serve bytes whose checksum is wrong, and
 * {@link ReadFailedException} if the disk cannot be read.
 */
public final class StorageEngine implements AutoCloseable {
    private final DataDirectory folder;
    private final RocksHandle live;
    private final @Nullable RaftLogStore log; // null for a placement driver
    private final KvReader records;
    private final MetadataCache state = new MetadataCache();
    private final WriteFailureGuard gate;
    private final ReplicaStorage replicas;
    private final ReentrantLock writer = new ReentrantLock();
    private @Nullable StorageBatch openBatch; // guarded by writer

    private StorageEngine(
            DataDirectory folder,
            StorageOptions options,
            RocksHandle live,
            @Nullable RaftLogStore log) {
        this.folder = folder;
        this.live = live;
        this.log = log;
        this.records = new KvReader(live);
        this.gate = new WriteFailureGuard(folder, options, live);
        this.replicas =
                new ReplicaStorage(this, live, log, gate, new DiskSpaceMonitor(folder, options));
    }

    /**
     * Opens the store in {@code dataDir}, or creates one if the folder is absent or empty.
     *
     * @throws DataDirectoryInUseException if another engine has it open, here or in another process
     * @throws DataDirectoryUnusableException if it cannot be used: no directory, not accessible,
     *     foreign files, an unknown column family, a newer format
     * @throws DataCorruptionException if it is damaged
     */
    public static StorageEngine open(Path dataDir, StorageOptions options) {
        return openFor(dataDir, options, null);
    }

    private static StorageEngine openFor(
            Path dataDir, StorageOptions options, @Nullable ProcessRole expected) {
        NativeLibrary.require(dataDir);
        if (!DataDirectory.isDataDirectory(dataDir) && RocksDirectory.hasCurrentFile(dataDir)) {
            RocksStore.storedFamilies(dataDir); // an unknown column family is the clearer error
        }
        DataDirectory folder = DataDirectory.lock(dataDir);
        RocksHandle live = null;
        RaftLogStore log = null;
        try {
            folder.deleteStaging(); // first: opening may need the space
            live = RocksHandle.open(folder, options);
            folder.markOpened();
            log = RaftLogOpener.open(folder, options, live, expected);
            StorageEngine engine = new StorageEngine(folder, options, live, log);
            engine.loadState();
            return engine;
        } catch (RuntimeException | Error e) {
            if (log != null) {
                log.close();
            }
            if (live != null) {
                live.close();
            }
            folder.close();
            throw e;
        }
    }

    /**
     * The same, for a process of one role.
     *
     * @throws DataDirectoryUnusableException also if the folder belongs to a process of another
     *     role
     */
    public static StorageEngine open(Path dataDir, StorageOptions options, ProcessRole expected) {
        return openFor(dataDir, options, expected);
    }

    /** Who the folder belongs to; empty: nobody has said so yet. */
    public Optional<StoreIdentity> identity() {
        return Optional.ofNullable(state.identity());
    }

    /**
     * Says who the folder belongs to. Durable when it returns.
     *
     * @throws IllegalArgumentException if that contradicts what is stored
     */
    public void writeIdentity(StoreIdentity next) {
        asWriter(() -> {
            StoreIdentity known = state.identity();
            if (known != null && !known.mayBecome(next)) {
                throw new IllegalArgumentException(
                        "data directory " + folder.path() + " is " + known + ", not " + next);
            }
            putState(StateKey.IDENTITY, StateValue.ofIdentity(next));
            state.identity(next);
        });
    }

    /**
     * Adds a region or changes its descriptor. Durable when it returns.
     *
     * @param id not 0
     * @param descriptor opaque to the engine
     */
    public void putRegion(RegionId id, byte[] descriptor) {
        checkUserRegion(id);
        byte[] copy = descriptor.clone();
        asWriter(() -> {
            putState(new StateKey(id, StateKey.Kind.DESCRIPTOR), copy);
            state.descriptor(id, copy);
        });
    }

    /**
     * Forgets a region: descriptor, applied index, version floor and what replication keeps about
     * it, but not its records and log. Durable when it returns.
     *
     * @param id not 0
     */
    public void removeRegion(RegionId id) {
        checkUserRegion(id);
        asWriter(() -> {
            write((database, batch) -> RegionMetadata.delete(database, batch, id));
            state.remove(id);
        });
    }

    /** The descriptors of all regions: a copy. */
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
     * To be called now and then: files that change hands under an open engine are in danger.
     *
     * @throws DataCorruptionException if another folder has come to the path of this one; then the
     *     process must end
     */
    public void checkFolder() {
        try {
            folder.checkNotReplaced();
        } catch (DataCorruptionException e) {
            gate.failed(DiskWriteException.of(e)); // stops appends to the replaced directory
            if (log != null) {
                log.abandon();
            }
            live.use(database -> {
                database.abandon();
                return null;
            });
            throw e;
        }
    }

    /** The engine as replication uses it. */
    public ReplicaStorage replicas() {
        return replicas;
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
                throw new IllegalStateException("this thread has a batch open already");
            }
            gate.pass(this::loadState);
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

    /** The value of a raw key; null: absent. */
    public @Nullable Bytes get(Bytes key) {
        return records.get(key);
    }

    /** Version and value of a compare-and-swap key; null: absent. */
    public @Nullable CasValue getVersioned(Bytes key) {
        return records.getVersioned(key);
    }

    /**
     * As {@link #get}, but never waits for a disk.
     *
     * @return null: absent, or not known without the disk
     */
    public @Nullable Bytes getFromMemory(Bytes key) {
        return records.getFromMemory(key);
    }

    /** As {@link #getVersioned}, but never waits for a disk; null as in {@link #getFromMemory}. */
    public @Nullable CasValue getVersionedFromMemory(Bytes key) {
        return records.getVersionedFromMemory(key);
    }

    /**
     * Reads raw keys at a single point in time.
     *
     * @param maxBytes the maximum size of the returned keys and values. The first entry found is
     *     returned even if it is larger
     */
    public BatchPage<RawEntry> getAll(List<Bytes> keys, long maxBytes) {
        return records.getAll(keys, maxBytes);
    }

    /** Reads CAS keys like {@link #getAll}. A version counts as 8 bytes. */
    public BatchPage<CasEntry> getAllVersioned(List<Bytes> keys, long maxBytes) {
        return records.getAllVersioned(keys, maxBytes);
    }

    /**
     * Reads one page of raw entries at a single point in time. A keys-only page also ends after it
     * has skipped 64 MiB of values, which bounds the work of one call.
     */
    public ScanPage<RawEntry> scan(RangeScan scan) {
        return records.scan(scan);
    }

    /** Reads one page of raw entries in ascending order, with values; see {@link RangeScan}. */
    public ScanPage<RawEntry> scan(KeyRange range, int limit, long maxBytes) {
        return scan(new RangeScan(range, limit, maxBytes));
    }

    /** Reads one page of CAS entries like {@link #scan(RangeScan)}. */
    public ScanPage<CasEntry> scanVersioned(RangeScan scan) {
        return records.scanVersioned(scan);
    }

    /** Reads one page of CAS entries in ascending order, with values; see {@link RangeScan}. */
    public ScanPage<CasEntry> scanVersioned(KeyRange range, int limit, long maxBytes) {
        return scanVersioned(new RangeScan(range, limit, maxBytes));
    }

    /**
     * Counts raw keys from the start of a range, at a single point in time. Counting stops after
     * {@code limit} keys or 64 MiB of values, which bounds the work of one call.
     *
     * @param limit at least 1
     */
    public CountPage count(KeyRange range, int limit) {
        return records.count(ColumnFamily.RAW, range, limit);
    }

    /** Counts CAS keys like {@link #count}. */
    public CountPage countVersioned(KeyRange range, int limit) {
        return records.count(ColumnFamily.CAS, range, limit);
    }

    /**
     * About how many bytes the records of each range, raw and compare-and-swap, take: on disk after
     * compression, and in memory as far as they are not flushed yet.
     */
    public long[] approximateSizesBytes(List<KeyRange> ranges) {
        return records.approximateSizesBytes(ranges);
    }

    /** Sizes, read now. */
    public StorageStats stats() {
        return live.use(database ->
                new StorageStats(
                        database.property("rocksdb.live-sst-files-size"),
                        folder.diskBytes(),
                        folder.freeBytes()));
    }

    /**
     * Waits for what is running, a batch that another thread has open included, then lets go of the
     * folder. Closing again does nothing.
     */
    @Override
    public void close() {
        writer.lock();
        try {
            live.close();
            if (log != null) {
                log.close();
            }
            folder.close();
        } finally {
            writer.unlock();
        }
    }

    Path staging(String name) {
        return folder.staging(name);
    }

    KvReader records() {
        return records;
    }

    /**
     * Writes {@code writes} atomically and publishes the region's new apply state.
     *
     * @param sync whether to sync the WAL; otherwise the write goes to memory only
     */
    void commit(boolean sync, WriteSet writes, RegionId region, ApplyState applyState) {
        change(database -> {
            if (sync) {
                database.write(writes);
            } else {
                database.writeUnlogged(writes);
            }
        });
        state.applyState(region, applyState);
    }

    void release(StorageBatch batch) {
        if (openBatch == batch) {
            openBatch = null;
            writer.unlock();
        }
    }

    /** Puts records into a batch that is about to be written. */
    interface Filling {
        void fill(RocksStore database, WriteBatch batch) throws RocksDBException;
    }

    private void asWriter(Runnable change) {
        writer.lock();
        try {
            gate.pass(this::loadState);
            change.run();
        } finally {
            writer.unlock();
        }
    }

    private void putState(StateKey key, byte[] value) {
        write((database, batch) ->
                batch.put(database.handle(ColumnFamily.RAFT_STATE), key.encode(), value));
    }

    private void write(Filling filling) {
        change(database -> {
            try (WriteBatch batch = new WriteBatch()) {
                filling.fill(database, batch);
                database.write(batch);
            }
        });
    }

    /** Changes the database in some way that may fail for good. */
    interface Change {
        void on(RocksStore database) throws RocksDBException;
    }

    void change(Change change) {
        gate.refuseIfShut();
        RocksDBException failure =
                live.<@Nullable RocksDBException>use(database -> {
                    try {
                        change.on(database);
                        return null;
                    } catch (RocksDBException e) {
                        return e;
                    }
                });
        if (failure != null) {
            throw gate.failed(failure);
        }
    }

    private void loadState() {
        live.<@Nullable Void>use(database -> {
            state.load(database);
            return null;
        });
    }

    private static void checkUserRegion(RegionId id) {
        if (id.equals(RegionId.STORE)) {
            throw new IllegalArgumentException("region id is 0: allowed are 1 and above");
        }
    }
}
