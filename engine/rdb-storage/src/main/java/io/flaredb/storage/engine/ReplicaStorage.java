package io.flaredb.storage.engine;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.DiskWriteException;
import io.flaredb.storage.FailPoint;
import io.flaredb.storage.NotWritableException;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.ReadFailedException;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.RocksErrors;
import io.flaredb.storage.ScanPage;
import io.flaredb.storage.StorageException;
import io.flaredb.storage.WriteFailedException;
import io.flaredb.storage.datadir.DiskSpaceMonitor;
import io.flaredb.storage.engine.StorageEngine.BatchFiller;
import io.flaredb.storage.meta.ApplyState;
import io.flaredb.storage.meta.MergePhase;
import io.flaredb.storage.meta.RegionBounds;
import io.flaredb.storage.meta.RegionMetadata;
import io.flaredb.storage.meta.StateKey;
import io.flaredb.storage.meta.StateKey.Kind;
import io.flaredb.storage.meta.StateValue;
import io.flaredb.storage.mutation.RangeDeletion;
import io.flaredb.storage.mutation.WriteSet;
import io.flaredb.storage.raftlog.HardState;
import io.flaredb.storage.raftlog.RaftLog;
import io.flaredb.storage.raftlog.RaftLogStore;
import io.flaredb.storage.rocks.EntryCursor;
import io.flaredb.storage.rocks.MergedSnapshot;
import io.flaredb.storage.rocks.RangeCursor;
import io.flaredb.storage.rocks.RocksStore;
import io.flaredb.storage.snapshot.Canonicalizer;
import io.flaredb.storage.snapshot.RegionChecksum;
import io.flaredb.storage.snapshot.SnapshotFiles;
import io.flaredb.storage.snapshot.SstExporter;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.Semaphore;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.LongConsumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.rocksdb.ColumnFamilyHandle;
import org.rocksdb.ReadOptions;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteBatch;

/**
 * The storage operations for replicated regions. Raft log writes are durable on return. Data writes
 * are not, because replaying the Raft log recovers them.
 *
 * <p>Data and apply state are written without the WAL. They reach disk atomically, on {@link
 * #flush()} or when a memtable is full. After a crash a region is at {@link #flushedIndex} and must
 * replay its log from there, so the log may be compacted only up to that index.
 *
 * <p>After the first write without the WAL, the engine cannot recover from a failed write in place,
 * because reopening RocksDB would lose applied data. It rejects writes until it is closed and
 * reopened and the regions have replayed their logs.
 *
 * <p>A region's range is part of its apply state. An {@code initialRange} parameter is used only if
 * that state has none.
 *
 * <p>Thread-safe. Different regions may have batches open concurrently, but the batches of one
 * region must be used by one thread at a time.
 */
public final class ReplicaStorage {
    private static final byte[] INSTALLING = {};
    private static final byte[] DESTROYING = {1};
    private static final int PAGE_BYTES = 128 * 1024;

    /** A region can ingest this many SST files into level 0 without causing a write stall. */
    private static final int MAX_UNCOMPACTED_INGEST_FILES = 4;

    private final StorageEngine engine;
    private final RocksHandle rocks;
    private final RaftLogStore log;
    private final WriteFailureGuard guard;
    private final DiskSpaceMonitor space;
    private final Map<RegionId, RaftLog> logs = new ConcurrentHashMap<>();
    private final Map<RegionId, Long> generations = new ConcurrentHashMap<>();
    private final Map<RegionId, Boolean> installing = new ConcurrentHashMap<>();
    private final Object generationLock = new Object(); // held to replace data or trim a history

    /** Held during a flush. */
    final ReentrantLock flushLock = new ReentrantLock();

    ReplicaStorage(
            StorageEngine engine,
            RocksHandle rocks,
            RaftLogStore log,
            WriteFailureGuard guard,
            DiskSpaceMonitor space) {
        this.engine = engine;
        this.rocks = rocks;
        this.log = log;
        this.guard = guard;
        this.space = space;
    }

    /** See {@link StorageEngine#applyState}. */
    public ApplyState applyState(RegionId region) {
        return engine.applyState(region);
    }

    /** Returns the Raft log of a region. The log of a new region is empty. */
    public RaftLog log(RegionId region) {
        return logs.computeIfAbsent(region, id -> new RaftLog(id, log, new LogHost()));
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
     * Checks that the store can accept client writes. They are rejected before the disk is full,
     * because a failed write stops the replica, and because votes, appends from other leaders and
     * flushes need the remaining space. The check is cheap enough for every write.
     *
     * @throws NotWritableException if free space is low or an earlier write failed
     */
    public void checkWritable() {
        guard.checkNotSuspended();
        space.check();
    }

    /**
     * Checks that the disk has enough space to receive {@code bytes} of snapshot data.
     *
     * @throws NotWritableException if too little space would remain or an earlier write failed
     */
    public void checkSpaceFor(long bytes) {
        guard.checkNotSuspended();
        space.checkSpaceFor(bytes);
    }

    /**
     * Checks that the disk has enough space to receive a snapshot that replaces a region's data.
     *
     * @param replacedBytes the approximate size of that data
     * @throws NotWritableException if too little space would remain or an earlier write failed
     */
    public void checkSpaceForSnapshot(long bytes, long replacedBytes) {
        guard.checkNotSuspended();
        space.checkSpaceForSnapshot(bytes, replacedBytes);
    }

    /** Returns the approximate size of a key range. Blocks during a write stall. */
    public long approximateSizeBytes(KeyRange range) {
        return engine.approximateSizesBytes(List.of(range))[0];
    }

    /** Returns the monitor that decides which writes the free disk space permits. */
    public DiskSpaceMonitor diskSpace() {
        return space;
    }

    /** Returns whether the disk has enough space to retain longer Raft logs than usual. */
    public boolean hasAmpleSpace() {
        return guard.reason() == null && space.isAmple();
    }

    /**
     * Returns whether {@link #checkWritable} fails for lack of space, but the reserve still permits
     * operations that are small or may free space, such as write resolution and log compaction.
     */
    public boolean isUsingReservedSpace() {
        return guard.reason() == null && space.isLow() && space.isOnReserve(memtableBytes());
    }

    /** Returns whether compacting the Raft logs may free disk space. */
    public boolean hasReclaimableLogSpace() {
        return log.hasReclaimableSpace();
    }

    /** Returns why {@link #checkWritable} would fail, or null if the store is writable. */
    public @Nullable String notWritableReason() {
        String reason = guard.reason();
        return reason != null ? reason : space.problem();
    }

    /**
     * Returns how long the current Raft log write or fsync has been running, or 0 if there is none.
     * Never blocks.
     */
    public long logBusyNanos() {
        return log.busyNanos();
    }

    /** Returns the approximate disk space of the Raft logs. */
    public long logSizeBytes() {
        return log.sizeBytes();
    }

    /** See {@link RaftLogStore#observeFsyncs}. */
    public Runnable observeLogFsyncs(LongConsumer observer) {
        return log.observeFsyncs(observer);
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
            space.makeRoomFor(memtableBytes());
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

    private long memtableBytes() {
        return rocks.use(database -> database.property("rocksdb.cur-size-all-mem-tables"));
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
     * Exports a point-in-time copy of a region's data to new SST files. Blocks until all data is
     * written. Reads and writes continue meanwhile, but closing the engine waits.
     *
     * @param directory an empty directory; the caller must delete the files
     * @param cancelled polled periodically
     * @throws java.util.concurrent.CancellationException if {@code cancelled} returned true
     * @throws IllegalStateException if the region's data is incomplete; see {@link #isInstalling}
     * @throws NotWritableException if free disk space is low
     * @throws ReadFailedException if an entry cannot be read or a file cannot be written
     */
    public SnapshotFiles export(
            RegionId region, KeyRange initialRange, Path directory, BooleanSupplier cancelled) {
        SstExporter export = new SstExporter(region, initialRange, directory, cancelled, space);
        return rocks.use(database -> {
            try {
                return export.from(database);
            } catch (RocksDBException e) {
                throw RocksErrors.onRead(directory, e);
            }
        });
    }

    /**
     * Saves a copy of a region's data for analysis, like {@link #export}. It replaces an earlier
     * copy of the region.
     *
     * @return the directory of the copy
     * @throws NotWritableException unless the copy and a snapshot of the region both fit
     */
    public Path quarantine(RegionId region, KeyRange range, BooleanSupplier cancelled) {
        checkSpaceFor(2 * approximateSizeBytes(range) + space.logHeadroomBytes());
        Path files = staging("quarantine");
        try {
            export(region, range, files, cancelled);
            return engine.dataDirectory().quarantine(files, "region-" + region);
        } finally {
            staging("quarantine"); // deletes an incomplete copy
        }
    }

    /**
     * Computes a checksum of a region's data and version counters. Returns as soon as a RocksDB
     * snapshot is taken, so later writes do not affect the result. The data is then read on {@code
     * executor}, and closing the engine waits for that.
     *
     * @param cancelled polled periodically
     * @return a future that fails with a {@link StorageException} if the data is unreadable or
     *     corrupt, or with a {@link java.util.concurrent.CancellationException} if {@code
     *     cancelled} returned true
     */
    public CompletableFuture<RegionChecksum> checksum(
            RegionId region,
            KeyRange range,
            Canonicalizer canonicalizer,
            BooleanSupplier cancelled,
            Executor executor) {
        CompletableFuture<RegionChecksum> result = new CompletableFuture<>();
        Semaphore snapshotTaken = new Semaphore(0);
        executor.execute(() -> {
            try {
                result.complete(
                        rocks.use(database ->
                                RegionChecksum.of(
                                        database,
                                        region,
                                        range,
                                        canonicalizer,
                                        cancelled,
                                        snapshotTaken::release)));
            } catch (RuntimeException | Error e) {
                result.completeExceptionally(e);
            } finally {
                snapshotTaken.release();
            }
        });
        snapshotTaken.acquireUninterruptibly(); // the caller relies on the snapshot
        return result;
    }

    /**
     * Durably replaces a region's data with a snapshot. The SST files are moved into RocksDB. If
     * the install is interrupted, {@link #isInstalling} returns true and the region's data is
     * invalid until an install succeeds.
     *
     * @param minAppliedIndex the index that the snapshot is known to cover, unsigned. It can exceed
     *     the exported applied index, because some entries do not advance that index
     * @param snapshot the metadata to save in the last step; see {@link RaftLog#saveSnapshot}
     * @param persistMetadata durably writes the caller's own metadata. It runs before the last
     *     step, so an interrupted install repeats it
     */
    public void install(
            RegionId region,
            KeyRange initialRange,
            SnapshotFiles files,
            long minAppliedIndex,
            byte[] snapshot,
            Runnable persistMetadata) {
        ApplyState exported = files.applyState();
        ApplyState installed =
                Long.compareUnsigned(exported.appliedIndex(), minAppliedIndex) > 0
                        ? exported
                        : exported.withAppliedIndex(minAppliedIndex);
        FailPoint.INSTALL_FETCHED.reached();
        saveInstallState(region, INSTALLING);
        FailPoint.INSTALL_MARKED.reached();
        KeyRange oldRange = applyState(region).rangeOr(initialRange);
        KeyRange range = installed.rangeOr(initialRange);
        guard.disableRecovery();
        WriteSet deletions = new WriteSet();
        addDeletions(deletions, region, oldRange);
        addDeletions(deletions, region, range);
        // The snapshot follows a merge that this replica has not applied.
        Map<RegionId, ApplyState> sources = frozenIn(range, region);
        sources.values()
                .forEach(source -> addDeletions(deletions, region, source.bounds().range()));
        sources.replaceAll((_, source) -> source.withMergePhase(MergePhase.MERGED));
        commitReplacement(
                region, deletions, sources, ApplyState.NONE.withBounds(installed.bounds()));
        if (!range.equals(oldRange)) {
            flush(); // after a crash, the stored range must cover the ingested files
        }
        FailPoint.INSTALL_CLEARED.reached();
        compactBeforeIngest(region, range, files);
        rocks.cache().clearAround(() -> ingest(files));
        FailPoint.INSTALL_INGESTED.reached();
        engine.leaseKeys().addKeysIn(range);
        commitReplacement(region, new WriteSet(), Map.of(), installed);
        FailPoint.INSTALL_COMMITTED.reached();
        flush();
        FailPoint.INSTALL_FLUSHED.reached();
        persistMetadata.run();
        writeSynced((database, batch) -> {
            ColumnFamilyHandle state = database.handle(ColumnFamily.RAFT_STATE);
            batch.put(state, new StateKey(region, Kind.SNAPSHOT).encode(), snapshot);
            batch.delete(state, new StateKey(region, Kind.INSTALLING).encode());
        });
        installing.put(region, false);
        FailPoint.INSTALLED.reached();
    }

    /**
     * Checks that a snapshot takes no keys from another replica, and undoes no step of a merge. A
     * range may grow only into a frozen source.
     *
     * @param own the replica's current bounds
     * @throws IllegalStateException if the snapshot must not be installed
     */
    public void checkInstallable(RegionId region, RegionBounds own, ApplyState snapshot) {
        ApplyState applied = applyState(region);
        RegionBounds next = snapshot.bounds();
        boolean undoesMerge =
                switch (applied.mergePhase()) {
                    case NONE -> false;
                    case PREPARED, ABORTED -> snapshot.appliedIndex() < applied.appliedIndex();
                    case FROZEN -> !next.isNewerThan(own);
                    case MERGED -> true;
                };
        if (undoesMerge || own.version() > Math.max(1, next.version())) {
            throw new IllegalStateException("the snapshot is not newer than the replica");
        }
        KeyRange range = snapshot.rangeOr(own.range());
        KeyRange allowed = own.range();
        for (ApplyState source : frozenIn(range, region).values()) {
            KeyRange keys = source.bounds().range();
            if (next.isNewerThan(source.bounds())
                    && keys.startInclusive().equals(own.range().endExclusive())) {
                allowed = new KeyRange(own.range().startInclusive(), keys.endExclusive());
                break;
            }
        }
        if (!allowed.intersect(range).equals(range)) {
            throw new IllegalStateException("the snapshot has keys that the replica does not own");
        }
    }

    /** Returns the other regions that are frozen and start in a range. */
    private Map<RegionId, ApplyState> frozenIn(KeyRange range, RegionId except) {
        Map<RegionId, ApplyState> frozen = new HashMap<>();
        for (RegionId id : engine.regions().keySet()) {
            ApplyState state = applyState(id);
            if (!id.equals(except)
                    && state.mergePhase() == MergePhase.FROZEN
                    && range.contains(state.bounds().range().startInclusive())) {
                frozen.put(id, state);
            }
        }
        return frozen;
    }

    /** Durably marks a replica as having no data, so that it fetches a snapshot when it starts. */
    public void requireSnapshot(RegionId region) {
        saveInstallState(region, INSTALLING);
    }

    /**
     * Like {@link #requireSnapshot}, but also frees the disk space of the data, so that the
     * snapshot need not fit beside it. Blocks during a compaction.
     */
    public void deleteDataAndRequireSnapshot(RegionId region, KeyRange range) {
        requireSnapshot(region);
        guard.disableRecovery();
        WriteSet deletions = new WriteSet();
        addDeletions(deletions, region, range);
        commitReplacement(
                region,
                deletions,
                Map.of(),
                ApplyState.NONE.withBounds(applyState(region).bounds()));
        flush();
        ColumnFamily.replicated().forEach(family -> compact(family, region, range));
    }

    /**
     * Compacts the deleted ranges that are about to receive many files. Those files would otherwise
     * land on level 0, above the deleted data, and stall all writes.
     */
    private void compactBeforeIngest(RegionId region, KeyRange range, SnapshotFiles snapshot) {
        for (ColumnFamily family : ColumnFamily.replicated()) {
            if (snapshot.of(family).size() > MAX_UNCOMPACTED_INGEST_FILES) {
                compact(family, region, range);
            }
        }
    }

    private void compact(ColumnFamily family, RegionId region, KeyRange range) {
        rocks.run(database -> database.compact(family, family.rangeOf(region, range)));
    }

    private void ingest(SnapshotFiles snapshot) {
        space.makeRoomFor(memtableBytes()); // an ingestion may flush
        engine.change(database -> {
            for (ColumnFamily family : ColumnFamily.replicated()) {
                if (!snapshot.of(family).isEmpty()) {
                    database.ingest(family, names(snapshot.of(family)));
                }
                if (family == ColumnFamily.replicated().getFirst()) {
                    FailPoint.INSTALL_HALF_INGESTED.reached();
                }
            }
        });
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

    /**
     * Reads a range of {@link ColumnFamily#HISTORY} at a single point in time, without filling the
     * block cache.
     *
     * @param reader receives the entries; the stream is valid only during the call
     */
    public <T> T readHistory(KeyRange keys, boolean reverse, Function<Stream<RawEntry>, T> reader) {
        return rocks.use(database -> {
            try (ReadOptions options = new ReadOptions().setFillCache(false);
                    RangeCursor cursor =
                            new RangeCursor(
                                    database, ColumnFamily.HISTORY, keys, options, reverse)) {
                return reader.apply(cursor.entries());
            }
        });
    }

    /**
     * Atomically changes old entries of a region's history, in memory. The region may apply entries
     * meanwhile.
     *
     * @return false if nothing was written, because the region has another {@link #generation}
     */
    public boolean trimHistory(RegionId region, long generation, WriteSet writes) {
        guard.disableRecovery();
        synchronized (generationLock) {
            if (generation(region) != generation) {
                return false;
            }
            engine.change(database -> database.writeWithoutWal(writes));
            return true;
        }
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
     * Returns a number that changes whenever {@link #install} or {@link #destroy} has replaced the
     * region's data. State that was cached under a different number is stale.
     */
    public long generation(RegionId region) {
        return generations.getOrDefault(region, 0L);
    }

    /** Returns whether a snapshot install or {@link #destroy} has started and not finished. */
    public boolean isInstalling(RegionId region) {
        Boolean cached = installing.get(region); // every read checks this
        return cached != null
                ? cached
                : installing.computeIfAbsent(region, id -> installState(id) != null);
    }

    /**
     * Returns whether {@link #destroy} has started and not finished. The caller must then repeat
     * it. Starting the removed replica instead would make it fetch a snapshot.
     */
    public boolean isBeingDestroyed(RegionId region) {
        return Arrays.equals(installState(region), DESTROYING);
    }

    private byte @Nullable [] installState(RegionId region) {
        return rocks.get(new StateKey(region, Kind.INSTALLING));
    }

    /**
     * Durably deletes a replica's data, Raft log and metadata. An interrupted call must be
     * repeated; until then, {@link #isInstalling} returns true.
     */
    public void destroy(RegionId region, KeyRange initialRange) {
        ApplyState state = applyState(region);
        boolean isMerged = state.mergePhase() == MergePhase.MERGED;
        if (isMerged) {
            flush(); // the target must not replay the merge without its source
        }
        saveInstallState(region, DESTROYING);
        FailPoint.DESTROY_MARKED.reached();
        guard.disableRecovery();
        WriteSet deletions = new WriteSet();
        addDeletions(deletions, region, isMerged ? null : state.rangeOr(initialRange));
        // A repeat after a crash must not delete the keys that the region has given up.
        commitReplacement(
                region,
                deletions,
                Map.of(),
                ApplyState.NONE
                        .withBounds(state.bounds())
                        .withMergePhase(isMerged ? MergePhase.MERGED : MergePhase.NONE));
        FailPoint.DESTROY_CLEARED.reached();
        flush();
        FailPoint.DESTROY_FLUSHED.reached();
        discard(region);
    }

    /** Returns whether this store has ever destroyed a replica of the region. Reads from disk. */
    public boolean hasTombstone(RegionId region) {
        return rocks.get(new StateKey(region, Kind.TOMBSTONE)) != null;
    }

    /** Durably deletes the Raft log and the metadata of a replica that has no data. */
    public void discard(RegionId region) {
        ColumnFamily staged = ColumnFamily.REQUESTS; // by a split that was never committed
        if (readRegionState(staged, region, entries -> entries.findAny().isPresent())) {
            WriteSet deletion = new WriteSet();
            deletion.add(new RangeDeletion(staged, staged.rangeOf(region, KeyRange.ALL)));
            stageRegionState(deletion);
            flush();
        }
        log(region).reset(1);
        log(region).save(HardState.NONE);
        FailPoint.DESTROY_LOG_RESET.reached();
        engine.removeRegion(region);
        installing.remove(region);
        FailPoint.DESTROYED.reached();
        logs.remove(region);
    }

    private void saveInstallState(RegionId region, byte[] state) {
        installing.put(region, true);
        writeSynced((database, batch) -> {
            ColumnFamilyHandle family = database.handle(ColumnFamily.RAFT_STATE);
            batch.put(family, new StateKey(region, Kind.INSTALLING).encode(), state);
            if (Arrays.equals(state, DESTROYING)) {
                batch.put(family, new StateKey(region, Kind.TOMBSTONE).encode(), new byte[0]);
            }
        });
    }

    /**
     * Deletes the entries that are keyed by a region, and the user keys in a range unless it is
     * null.
     */
    private static void addDeletions(WriteSet writes, RegionId region, @Nullable KeyRange range) {
        for (ColumnFamily family : ColumnFamily.replicated()) {
            KeyRange keys =
                    family.isKeyedByUserKey() ? range : family.rangeOf(region, KeyRange.ALL);
            if (keys != null) {
                writes.add(new RangeDeletion(family, keys));
            }
        }
    }

    private void commitReplacement(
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

    private static List<String> names(List<Path> files) {
        return files.stream().map(Path::toString).toList();
    }

    /**
     * Returns an empty staging directory for SST files on the engine's disk, creating it if
     * necessary.
     *
     * @param name identifies the directory; the same name always gives the same path
     */
    public Path staging(String name) {
        return engine.dataDirectory().staging(name);
    }

    /** Connects a Raft log to the write failure guard and to the data instance. */
    private final class LogHost implements RaftLog.Host {
        @Override
        public void write(RaftLog.Write write) {
            guard.checkNotSuspended();
            space.makeRoomFor(0);
            try {
                write.run();
            } catch (DiskWriteException e) {
                guard.disableRecovery(); // a failed log recovers only when the engine is reopened
                throw guard.failed(e);
            }
        }

        @Override
        public byte @Nullable [] snapshot(RegionId region) {
            return rocks.get(new StateKey(region, Kind.SNAPSHOT));
        }

        @Override
        public void saveSnapshot(RegionId region, byte[] snapshot) {
            byte[] key = new StateKey(region, Kind.SNAPSHOT).encode();
            writeSynced((store, batch) ->
                    batch.put(store.handle(ColumnFamily.RAFT_STATE), key, snapshot));
        }
    }

    /**
     * Returns the durable position of the Raft logs of all regions, which increases with every
     * change. A data directory that restarts with a lower position has lost acknowledged writes.
     */
    public long durableLogPosition() {
        return log.durablePosition();
    }

    /**
     * Durably writes snapshot metadata or install state. Concurrent callers share an fsync (group
     * commit), and applying entries continues meanwhile.
     */
    private void writeSynced(BatchFiller filler) {
        engine.change(database -> {
            try (WriteBatch batch = new WriteBatch()) {
                filler.fill(database, batch);
                database.writeThenSync(batch);
            }
        });
    }
}
