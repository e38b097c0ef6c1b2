package io.flaredb.storage.raftlog;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.flaredb.runtime.TickExecutor;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.DiskWriteException;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.RocksErrors;
import io.flaredb.storage.StorageException;
import io.flaredb.storage.StorageOptions;
import io.flaredb.storage.datadir.DataDirectory;
import io.flaredb.storage.datadir.DiskSpaceMonitor;
import io.flaredb.storage.datadir.GroupSync;
import io.flaredb.storage.datadir.SlowSyncLog;
import io.flaredb.storage.rocks.NativeLibrary;
import io.flaredb.storage.rocks.RocksDirectory;
import io.flaredb.storage.rocks.WalWriter;
import io.flaredb.storage.rocks.WriteStallRetry;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.ReadWriteLock;
import java.util.concurrent.locks.ReentrantLock;
import java.util.concurrent.locks.ReentrantReadWriteLock;
import java.util.function.LongConsumer;
import org.jspecify.annotations.Nullable;
import org.rocksdb.ColumnFamilyDescriptor;
import org.rocksdb.ColumnFamilyHandle;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;
import org.rocksdb.RocksIterator;
import org.rocksdb.WriteBatch;
import org.rocksdb.WriteOptions;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Stores the Raft logs of all regions in a dedicated RocksDB instance, in the subdirectory {@value
 * #DIRECTORY} of the data directory. RocksDB stalls writes per instance, so a stall of the data
 * instance does not affect this one.
 *
 * <p>A write goes to the WAL without an fsync and then joins a {@link GroupSync}. RocksDB's own
 * synchronous writes would not let one thread write several regions before a single fsync.
 *
 * <p>The durable position is the RocksDB sequence number of the last synced write. Every WAL record
 * and the MANIFEST persist that counter, so recovery never yields a lower value.
 *
 * <p>Opening discards torn writes, which were never synced, and throws {@link
 * DataCorruptionException} if synced data is damaged. After a write or fsync has failed, all later
 * writes fail until the store is reopened.
 *
 * <p>Thread-safe.
 */
public final class RaftLogStore implements AutoCloseable {
    /** The name of this instance's directory within the data directory. */
    public static final String DIRECTORY = "raft";

    private static final Logger LOG = LoggerFactory.getLogger(RaftLogStore.class);

    private static final List<String> FAMILIES = List.of("default", "raft_log", "raft_state");
    private static final long RECLAIM_INTERVAL_MILLIS = 1_000;

    static {
        NativeLibrary.load();
    }

    private final DataDirectory dataDirectory;
    private final Path path;
    private final RocksLogOptions options;
    private final RocksDB rocks;
    private final WalWriter wal;
    private final List<ColumnFamilyHandle> handles;
    private final ColumnFamilyHandle entries;
    private final ColumnFamilyHandle state;
    private final DiskSpaceMonitor space;
    private final WriteStallRetry stallRetry;
    private final WriteOptions unsynced = new WriteOptions().setNoSlowdown(true);
    private final SlowSyncLog slowSyncs = new SlowSyncLog();
    private final GroupSync<DiskWriteException> groupSync =
            new GroupSync<>(this::syncWal, DiskWriteException::of);
    private final ScheduledExecutorService reclaimer = new TickExecutor("raft-log-reclaim");

    /** Initially true, because entries deleted before a restart may still occupy disk space. */
    private final AtomicBoolean hasDeletedEntries = new AtomicBoolean(true);

    private final AtomicBoolean abandoned = new AtomicBoolean();

    /** Serializes writes. Acquired before {@link #nativeLock}. */
    private final ReentrantLock writeLock = new ReentrantLock();

    /** Shared by every call into RocksDB, and exclusive while the native objects are freed. */
    private final ReadWriteLock nativeLock = new ReentrantReadWriteLock();

    private volatile boolean closed; // written under both locks
    private volatile @Nullable DiskWriteException failure;
    private final List<LongConsumer> fsyncObservers = new CopyOnWriteArrayList<>();

    private volatile long writeStartNanos; // 0 while no write is running
    private volatile long writtenSequence; // written under writeLock
    private volatile long durableSequence; // written by the thread that runs the fsync

    /** Adds operations to a write batch. */
    interface BatchBuilder {
        void addTo(WriteBatch batch) throws RocksDBException;
    }

    /** Reads from the open database. */
    interface Reader<T extends @Nullable Object> {
        T read(RocksDB rocks) throws RocksDBException;
    }

    private RaftLogStore(DataDirectory dataDirectory, StorageOptions storage, boolean create) {
        this.dataDirectory = dataDirectory;
        this.path = dataDirectory.path().resolve(DIRECTORY);
        this.space = new DiskSpaceMonitor(dataDirectory, storage);
        this.stallRetry =
                new WriteStallRetry(
                        this::backgroundErrors, space::makeRoomForRetry, System::nanoTime);
        this.options = new RocksLogOptions(storage);
        this.handles = new ArrayList<>();
        options.database().setCreateIfMissing(create).setCreateMissingColumnFamilies(create);
        List<ColumnFamilyDescriptor> families =
                FAMILIES.stream()
                        .map(name ->
                                new ColumnFamilyDescriptor(name.getBytes(UTF_8), options.family()))
                        .toList();
        try {
            this.rocks = RocksDB.open(options.database(), path.toString(), families, handles);
        } catch (RocksDBException e) {
            options.close();
            unsynced.close();
            throw RocksErrors.onOpen(path, e);
        }
        this.wal = new WalWriter(path, rocks);
        this.entries = handles.get(FAMILIES.indexOf("raft_log"));
        this.state = handles.get(FAMILIES.indexOf("raft_state"));
        // Recovery has flushed the WAL to new, synced SST files, so all recovered writes are
        // durable, even if the previous process never synced them or its fsync failed.
        this.writtenSequence = rocks.getLatestSequenceNumber();
        this.durableSequence = writtenSequence;
    }

    /**
     * Creates an empty instance. Its directory must not exist.
     *
     * @throws StorageException if it cannot be created
     */
    public static void create(DataDirectory dataDirectory, StorageOptions options) {
        new RaftLogStore(dataDirectory, options, true).close();
    }

    /** Returns whether the data directory has an instance that was ever written to. */
    public static boolean isInUse(Path dataDirectory) {
        Path path = dataDirectory.resolve(DIRECTORY);
        return Files.isDirectory(path) && RocksDirectory.hasData(path);
    }

    /**
     * Opens an existing instance and verifies the checksums of all its files.
     *
     * @throws DataCorruptionException if it is missing, incomplete or corrupt
     * @throws StorageException if it cannot be opened for another reason
     */
    public static RaftLogStore open(DataDirectory dataDirectory, StorageOptions options) {
        verifyFiles(dataDirectory.path());
        RaftLogStore store = new RaftLogStore(dataDirectory, options, false);
        store.wal.start();
        try {
            store.verifyChecksums();
        } catch (RocksDBException e) {
            store.close();
            throw RocksErrors.onOpen(store.path, e);
        }
        store.startReclaimer();
        return store;
    }

    /** RocksDB's own check skips blob files, but reading an entry verifies it. */
    private void verifyChecksums() throws RocksDBException {
        rocks.verifyChecksum();
        try (RocksIterator live = rocks.newIterator(entries)) {
            for (live.seekToFirst(); live.isValid(); ) {
                live.next();
            }
            live.status();
        }
    }

    private static void verifyFiles(Path dataDirectory) {
        Path path = dataDirectory.resolve(DIRECTORY);
        if (!Files.isDirectory(path) || !RocksDirectory.hasDatabase(path)) {
            throw new DataCorruptionException(
                    "data directory %s is corrupt: the Raft log in %s/ is missing"
                            .formatted(dataDirectory, DIRECTORY));
        }
        RocksDirectory.discardTornWrites(path);
        List<String> present = RocksDirectory.columnFamilies(path, FAMILIES);
        for (String family : FAMILIES) {
            if (!present.contains(family)) {
                throw new DataCorruptionException(
                        "%s is corrupt: the column family %s is missing".formatted(path, family));
            }
        }
    }

    /**
     * Returns the log of a region, which is empty if the region never had one. The caller must use
     * only one returned object per region at a time.
     */
    RegionLog log(RegionId region) {
        return new RegionLog(this, region);
    }

    /**
     * Returns an unsigned position that increases with every durable write. It never decreases, not
     * even across a crash, as long as the disk honors fsync. The placement driver uses it to detect
     * a data directory that was rolled back.
     */
    public long durablePosition() {
        return durableSequence;
    }

    /**
     * Reports the duration of every successful fsync in nanoseconds. The observer must not block.
     *
     * @return removes the observer
     */
    public Runnable observeFsyncs(LongConsumer observer) {
        fsyncObservers.add(observer);
        return () -> fsyncObservers.remove(observer);
    }

    /**
     * Returns how long the current write or fsync has been running, or 0 if there is none. Never
     * blocks.
     */
    public long busyNanos() {
        long start = writeStartNanos;
        return Math.max(groupSync.runningNanos(), start == 0 ? 0 : System.nanoTime() - start);
    }

    /** Returns whether the logs are large enough that log compaction may free disk space. */
    public boolean hasReclaimableSpace() {
        return fileBytes() > options.memtableBytes();
    }

    /** Returns the approximate disk space of the logs, including that of deleted entries. */
    public long sizeBytes() {
        // The WAL has about the size of the memtables.
        return fileBytes() + property("rocksdb.cur-size-all-mem-tables");
    }

    private long fileBytes() {
        return property("rocksdb.live-sst-files-size") + property("rocksdb.live-blob-file-size");
    }

    Path path() {
        return path;
    }

    /** Returns the column family {@code raft_log}, for use in a reader or batch builder only. */
    ColumnFamilyHandle entries() {
        return entries;
    }

    /** Returns the column family {@code raft_state}, for use in a reader or batch builder only. */
    ColumnFamilyHandle state() {
        return state;
    }

    <T extends @Nullable Object> T read(Reader<T> reader) {
        nativeLock.readLock().lock();
        try {
            checkOpen();
            return reader.read(rocks);
        } catch (RocksDBException e) {
            throw RocksErrors.onRead(path, e);
        } finally {
            nativeLock.readLock().unlock();
        }
    }

    /** Writes a batch atomically. It is visible immediately, and durable after {@link #sync}. */
    void write(BatchBuilder builder) throws DiskWriteException {
        writeLock.lock(); // also excludes close()
        writeStartNanos = System.nanoTime();
        try {
            checkOpen();
            DiskWriteException earlier = failure;
            if (earlier != null) {
                throw earlier;
            }
            try (WriteBatch batch = new WriteBatch()) {
                builder.addTo(batch);
                writeRetryingStalls(batch);
            }
            writtenSequence = rocks.getLatestSequenceNumber();
        } catch (RocksDBException e) {
            throw fail(e);
        } finally {
            writeStartNanos = 0;
            writeLock.unlock();
        }
    }

    /** Waits outside RocksDB, which would wait indefinitely after a flush has filled the disk. */
    private void writeRetryingStalls(WriteBatch batch) throws RocksDBException {
        try {
            wal.write(unsynced, batch);
        } catch (RocksDBException e) {
            if (!RocksErrors.isStall(e)) {
                throw e;
            }
            stallRetry.retry(() -> wal.write(unsynced, batch));
        }
    }

    /** Returns when all previous writes are durable. */
    void sync() throws DiskWriteException {
        groupSync.await();
    }

    /** Like {@link #sync()}, but first runs a callback whose own writes share the fsync. */
    void sync(Runnable beforeSync) throws DiskWriteException {
        long ticket = groupSync.ticket();
        beforeSync.run();
        groupSync.await(ticket);
    }

    private void syncWal() throws DiskWriteException {
        long written = writtenSequence;
        if (written == durableSequence) {
            return; // always the case after close(), which syncs all writes first
        }
        long startNanos = System.nanoTime();
        try {
            slowSyncs.run(path, wal::sync);
        } catch (RocksDBException e) {
            throw fail(e);
        }
        durableSequence = written;
        long elapsedNanos = System.nanoTime() - startNanos;
        fsyncObservers.forEach(observer -> observer.accept(elapsedNanos));
    }

    /** Rejects all later writes, even if RocksDB recovers: a failed write may reappear. */
    private DiskWriteException fail(RocksDBException e) {
        DiskWriteException failed = RocksErrors.asDiskWrite(e);
        failure = failed;
        return failed;
    }

    /** Records that a range deletion has left entries for compaction to remove. */
    void entriesDeleted() {
        hasDeletedEntries.set(true);
    }

    @SuppressWarnings("FutureReturnValueIgnored") // the task handles its failures
    private void startReclaimer() {
        reclaimer.scheduleWithFixedDelay(
                this::reclaimIfSpaceIsLow,
                RECLAIM_INTERVAL_MILLIS,
                RECLAIM_INTERVAL_MILLIS,
                TimeUnit.MILLISECONDS);
    }

    /**
     * Only new writes trigger automatic compaction. A store with a full disk rejects writes, so it
     * would never recover the space of deleted entries without this manual compaction.
     */
    private void reclaimIfSpaceIsLow() {
        if (!space.isAmple()) {
            reclaimSpace();
        }
    }

    /**
     * Frees the disk space of deleted entries now. Blocks, and may rewrite the remaining entries. A
     * failure is only logged, because it loses no data.
     */
    public void reclaimSpace() {
        if (failure != null || abandoned.get() || !hasDeletedEntries.getAndSet(false)) {
            return;
        }
        nativeLock.readLock().lock();
        try {
            if (closed) {
                return;
            }
            if (space.isAmple() || tryMakeRoomToCompact()) {
                rocks.compactRange(entries);
            } else {
                hasDeletedEntries.set(true);
            }
        } catch (RocksDBException e) {
            hasDeletedEntries.set(true);
            LOG.debug("could not compact the Raft log in {}: {}", path, e.getMessage());
        } finally {
            nativeLock.readLock().unlock();
        }
    }

    /**
     * Returns whether the output of a compaction fits on the disk, and makes room for it. Adding up
     * the live entries reads at most as much as the disk has free space.
     */
    private boolean tryMakeRoomToCompact() throws RocksDBException {
        long bytes =
                rocks.getLongProperty(entries, "rocksdb.cur-size-all-mem-tables"); // flushed first
        byte[] none = {};
        try (RocksIterator live = rocks.newIterator(entries)) {
            for (live.seekToFirst(); live.isValid() && space.hasRoomToCompact(bytes); live.next()) {
                bytes += live.key(none) + live.value(none);
            }
            live.status();
        }
        if (!space.hasRoomToCompact(bytes)) {
            return false;
        }
        space.makeRoomFor(bytes);
        return true;
    }

    /** Returns the number of failed flushes and compactions, which only the default family has. */
    long backgroundErrors() {
        return read(open -> open.getLongProperty(WriteStallRetry.BACKGROUND_ERRORS));
    }

    private long property(String name) {
        return read(open -> open.getLongProperty(entries, name));
    }

    private void checkOpen() {
        if (closed) {
            throw new IllegalStateException("the Raft log in " + path + " is closed");
        }
    }

    /**
     * Stops all background activity that creates or deletes files. Called when another directory
     * has replaced the data directory at its path. Idempotent.
     */
    public void abandon() {
        nativeLock.readLock().lock();
        try {
            if (!closed && abandoned.compareAndSet(false, true)) {
                reclaimer.shutdownNow();
                RocksDirectory.abandon(rocks, path);
            }
        } finally {
            nativeLock.readLock().unlock();
        }
    }

    /** Waits for writes in flight and releases all resources. Idempotent. */
    @Override
    public void close() {
        writeLock.lock();
        try {
            if (closed) {
                return;
            }
            reclaimer.shutdownNow();
            try {
                groupSync.await(); // covers writers that have not reached their own fsync yet
            } catch (DiskWriteException e) {
                LOG.warn("could not sync the Raft log in {} on close: {}", path, e.getMessage());
            }
            release();
        } finally {
            writeLock.unlock();
        }
    }

    /** Frees the native objects, unless RocksDB could then delete another directory's files. */
    private void release() {
        if (dataDirectory.wasReplaced()) {
            abandon();
        }

        rocks.cancelAllBackgroundWork(false); // interrupts a manual compaction
        nativeLock.writeLock().lock();
        try {
            closed = true;
            wal.close();
            if (!abandoned.get()) {
                handles.forEach(ColumnFamilyHandle::close);
                rocks.close();
                unsynced.close();
                options.close();
            }
        } finally {
            nativeLock.writeLock().unlock();
        }
    }
}
