package io.flaredb.storage.engine;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.kv.session.SessionStore;
import io.flaredb.storage.BatchPage;
import io.flaredb.storage.ColumnFamily;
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
import java.util.ArrayList;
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
 * call, or from {@link #newBatch()} until the batch is closed.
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
    private final SessionStore requests;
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
        this.requests = new SessionStore(live);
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

    /** Index of the last command committed in the region, unsigned; 0: none. */
    public long appliedIndex(RegionId id) {
        return state.progress(id).appliedIndex();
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
     * Starts a batch, waiting for the one another thread has open.
     *
     * @throws NotWritableException if writes are suspended
     * @throws IllegalStateException if this thread has a batch open
     */
    public StorageBatch newBatch() {
        writer.lock();
        try {
            if (openBatch != null) {
                throw new IllegalStateException("this thread has a batch open already");
            }
            gate.pass(this::loadState);
            openBatch = new StorageBatch(this, true);
            return openBatch;
        } catch (RuntimeException | Error e) {
            writer.unlock();
            throw e;
        }
    }

    /**
     * Applies commands in one batch, at the indexes behind the region's applied index, and commits
     * it.
     *
     * @return the outcomes, in the order of the commands
     * @throws IllegalArgumentException if a command is refused; then none had an effect
     * @throws NotWritableException if writes are suspended; then none had an effect
     * @throws WriteFailedException if the disk failed; then it is not known whether they had
     */
    public List<CommandResult> apply(RegionId id, List<Command> commands) {
        try (StorageBatch batch = newBatch()) {
            List<CommandResult> outcomes = new ArrayList<>(commands.size());
            long index = appliedIndex(id);
            for (Command command : commands) {
                outcomes.add(batch.apply(id, ++index, command));
            }
            batch.commit();
            return outcomes;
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
     * The raw records of those keys that exist, in the order of {@code keys}, at one moment.
     *
     * @param maxBytes most bytes of keys and values; one record is returned however large it is
     */
    public BatchPage getAll(List<Bytes> keys, long maxBytes) {
        return records.getAll(keys, maxBytes);
    }

    /**
     * A page of raw records in ascending order.
     *
     * @param limit most entries, at least 1
     * @param maxBytes most bytes of keys and values; a page has at least one entry all the same
     */
    public ScanPage<RawEntry> scan(KeyRange range, int limit, long maxBytes) {
        return records.scan(range, limit, maxBytes);
    }

    /** A page of compare-and-swap records, as {@link #scan}; a version counts as 8 bytes. */
    public ScanPage<CasEntry> scanVersioned(KeyRange range, int limit, long maxBytes) {
        return records.scanVersioned(range, limit, maxBytes);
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

    public SessionStore requests() {
        return requests;
    }

    public ApplyState applyState(RegionId region) {
        return state.progress(region);
    }

    /** Writes a batch and takes over the progress it makes. */
    void commit(boolean logged, WriteSet effects, Map<RegionId, ApplyState> made) {
        change(database -> {
            if (logged) {
                database.write(effects);
            } else {
                database.writeUnlogged(effects);
            }
        });
        state.progress(made);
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
        requests.reload();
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
