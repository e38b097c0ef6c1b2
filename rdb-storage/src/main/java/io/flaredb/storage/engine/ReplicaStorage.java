package io.flaredb.storage.engine;

import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.DiskWriteException;
import io.flaredb.storage.FailPoint;
import io.flaredb.storage.NotWritableException;
import io.flaredb.storage.RawEntry;
import io.flaredb.storage.ReadFailedException;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.RocksErrors;
import io.flaredb.storage.StorageException;
import io.flaredb.storage.WriteFailedException;
import io.flaredb.storage.datadir.DiskSpaceMonitor;
import io.flaredb.storage.engine.StorageEngine.Filling;
import io.flaredb.storage.meta.ApplyState;
import io.flaredb.storage.meta.RegionMetadata;
import io.flaredb.storage.meta.StateKey;
import io.flaredb.storage.meta.StateKey.Kind;
import io.flaredb.storage.meta.StateValue;
import io.flaredb.storage.mutation.RangeDeletion;
import io.flaredb.storage.mutation.WriteSet;
import io.flaredb.storage.raftlog.HardState;
import io.flaredb.storage.raftlog.RaftLog;
import io.flaredb.storage.raftlog.RaftLogStore;
import io.flaredb.storage.rocks.RangeCursor;
import io.flaredb.storage.rocks.RocksStore;
import io.flaredb.storage.snapshot.Canonicalizer;
import io.flaredb.storage.snapshot.RegionChecksum;
import io.flaredb.storage.snapshot.SnapshotFiles;
import io.flaredb.storage.snapshot.SstExporter;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executor;
import java.util.function.BooleanSupplier;
import java.util.function.Function;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.rocksdb.ColumnFamilyHandle;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteBatch;

/**
 * The engine as replication uses it: logs that are durable when written, and records that need not
 * be, since the log brings them back.
 *
 * <p>Records, version floors and applied indexes go to memory only and reach the disk together, by
 * {@link #flush()} or when memory is full. After a crash a region stands at {@link #flushedIndex}
 * and whoever replicates it applies the log from there; so a log may be cut only below that index.
 *
 * <p>Any thread. Batches of different regions may be open at the same time; those of one region
 * belong to one thread. Once anything was written this way a failed write cannot be mended in
 * place, since that would lose what is in memory while its owners count on it: writes are refused
 * until the engine is closed and opened, and the regions replayed.
 */
public final class ReplicaStorage {
    private static final byte[] INSTALLING = {};
    private static final byte[] DESTROYING = {1};

    /** On level 0 so many tables of each region that comes do not stop writes. */
    private static final int FEW_TABLES = 4;

    private final StorageEngine engine;
    private final RocksHandle live;
    private final @Nullable RaftLogStore log;
    private final WriteFailureGuard gate;
    private final DiskSpaceMonitor space;
    private final Map<RegionId, RaftLog> logs = new ConcurrentHashMap<>();
    private final Map<RegionId, Long> generations = new ConcurrentHashMap<>();
    final Object flushing = new Object(); // held while all is flushed

    ReplicaStorage(
            StorageEngine engine,
            RocksHandle live,
            @Nullable RaftLogStore log,
            WriteFailureGuard gate,
            DiskSpaceMonitor space) {
        this.engine = engine;
        this.live = live;
        this.log = log;
        this.gate = gate;
        this.space = space;
    }

    /** The log of a region, empty if it never had one. */
    public RaftLog log(RegionId region) {
        return logs.computeIfAbsent(region, id -> new RaftLog(id, logStore(), new LogHost()));
    }

    /**
     * Starts a batch for one region whose {@link StorageBatch#commit()} writes to memory only. It
     * waits for no other batch.
     *
     * @throws NotWritableException if an earlier write failed
     */
    public StorageBatch newBatch(RegionId region) {
        gate.needsReopening();
        gate.refuseIfShut();
        return new StorageBatch(engine, region, false);
    }

    /**
     * Refuses writes while the disk has little space left: not because the next one would fail, but
     * because what fails here ends the replica, and the space that is left must do for votes, for
     * what other leaders send and for flushing. Cheap enough for each write.
     *
     * @throws NotWritableException if there is too little, or an earlier write failed
     */
    public void refuseIfFull() {
        gate.refuseIfShut();
        space.check();
    }

    /**
     * Refuses records of another replica if there would be too little space with them.
     *
     * @throws NotWritableException if there would, or an earlier write failed
     */
    public void refuseUnlessRoomFor(long bytes) {
        gate.refuseIfShut();
        space.checkRoomFor(bytes);
    }

    /** Whether the disk has room for logs that are longer than usual. */
    public boolean hasAmpleSpace() {
        return gate.reason() == null && space.isAmple();
    }

    /**
     * Whether {@link #refuseIfFull} refuses for want of space, and there is enough left for what is
     * short or may make some: cutting logs, or telling what became of a write.
     */
    public boolean isOnReserve() {
        return gate.reason() == null && space.isOnReserve();
    }

    /** Whether the logs fill so many files that cutting them may free some. */
    public boolean hasLogsToCut() {
        return logStore().hasReclaimableSpace();
    }

    /** Why {@link #refuseIfFull} refuses; null: it does not. */
    public @Nullable String notWritableReason() {
        String reason = gate.reason();
        return reason != null ? reason : space.problem();
    }

    /**
     * For how long the disk has been busy with one change or one sync of the logs; 0: it is not.
     * Never blocks.
     */
    public long busyWithLogsNanos() {
        return logStore().busyNanos();
    }

    /**
     * Brings everything applied so far to disk, in all regions. Takes as long as the disk needs for
     * what is in memory, at most a few write buffers.
     *
     * @throws WriteFailedException if the disk failed
     * @throws NotWritableException if an earlier write failed
     */
    public void flush() {
        synchronized (flushing) { // the second of two that come together finds nothing left to do
            FailPoint.FLUSHING.reached();
            engine.change(RocksStore::flush);
            FailPoint.FLUSHED.reached();
        }
    }

    /** Makes sure that a crash does not take the region back below {@code index}, unsigned. */
    public void flush(RegionId region, long index) {
        if (isFlushed(region, index)) {
            return;
        }
        synchronized (flushing) {
            if (!isFlushed(region, index)) { // by whoever it has waited for
                flush();
            }
        }
    }

    private boolean isFlushed(RegionId region, long index) {
        return Long.compareUnsigned(flushedIndex(region), index) >= 0;
    }

    /** Where the region would stand after a crash right now, unsigned. */
    public long flushedIndex(RegionId region) {
        StateKey key = new StateKey(region, Kind.APPLIED_INDEX);
        byte[] stored =
                live.<byte @Nullable []>use(
                        database -> database.getFlushed(ColumnFamily.RAFT_STATE, key.encode()));
        return stored == null ? 0 : StateValue.toU64(key, stored);
    }

    /**
     * Copies the records of a region, as of now, into new table files. Takes as long as reading and
     * writing them all; other work goes on meanwhile, but the engine cannot be closed.
     *
     * @param folder an empty folder; what is written there is the caller's to delete
     * @param cancelled asked now and then
     * @throws java.util.concurrent.CancellationException if it said yes
     * @throws IllegalStateException if the region has no records to speak of, see {@link
     *     #isInstalling}
     * @throws NotWritableException if the disk has little space left
     * @throws ReadFailedException if a record could not be read or a file not be written
     */
    public SnapshotFiles export(
            RegionId region, KeyRange range, Path folder, BooleanSupplier cancelled) {
        SstExporter export = new SstExporter(region, range, folder, cancelled, space);
        return live.use(database -> {
            try {
                return export.from(database);
            } catch (RocksDBException e) {
                throw RocksErrors.onRead(folder, e);
            }
        });
    }

    /**
     * Computes a checksum of a region's records and version floor as of now. Returns once the
     * moment is fixed, so what is written afterwards does not count; the rest is done by {@code
     * executor} and takes as long as reading all records. The engine cannot be closed meanwhile.
     *
     * @param cancelled asked now and then
     * @return fails with a {@link StorageException}, say because a record is damaged, or with a
     *     {@link java.util.concurrent.CancellationException} if {@code cancelled} said yes
     */
    public CompletableFuture<RegionChecksum> checksum(
            RegionId region,
            KeyRange range,
            Canonicalizer canonicalizer,
            BooleanSupplier cancelled,
            Executor executor) {
        CompletableFuture<RegionChecksum> digest = new CompletableFuture<>();
        CountDownLatch fixed = new CountDownLatch(1);
        executor.execute(() -> {
            try {
                digest.complete(
                        live.use(database ->
                                RegionChecksum.of(
                                        database,
                                        region,
                                        range,
                                        canonicalizer,
                                        cancelled,
                                        fixed::countDown)));
            } catch (RuntimeException | Error e) {
                digest.completeExceptionally(e);
            } finally {
                fixed.countDown();
            }
        });
        boolean interrupted = false;
        while (fixed.getCount() > 0) {
            try {
                fixed.await();
            } catch (InterruptedException e) {
                interrupted = true; // the caller counts on the moment being fixed
            }
        }
        if (interrupted) {
            Thread.currentThread().interrupt();
        }
        return digest;
    }

    /**
     * Replaces the records of a region by those of another store, durably. The files are moved into
     * the engine. If this is cut short {@link #isInstalling} says so, and the region has no records
     * to speak of until an installation succeeds.
     *
     * @param atLeast the applied index the tables are known to be at, even if the last entries
     *     before it had no effect that would be recorded in them; unsigned
     * @param snapshot see {@link RaftLog#saveSnapshot}; saved with the last step
     * @param noteMore writes down what else there is to know, durably; run before the last step, so
     *     that it is repeated with the others if it is cut short
     */
    public void install(
            RegionId region,
            KeyRange range,
            SnapshotFiles tables,
            long atLeast,
            byte[] snapshot,
            Runnable noteMore) {
        ApplyState exported = tables.applyState();
        ApplyState installed =
                Long.compareUnsigned(exported.appliedIndex(), atLeast) > 0
                        ? exported
                        : exported.withAppliedIndex(atLeast);
        FailPoint.INSTALL_FETCHED.reached();
        mark(region, INSTALLING);
        FailPoint.INSTALL_MARKED.reached();
        clear(region, range);
        FailPoint.INSTALL_CLEARED.reached();
        compactBeforeIngest(region, range, tables);
        live.cache().emptyAround(() -> ingest(tables));
        FailPoint.INSTALL_INGESTED.reached();
        commitReplacement(region, new WriteSet(), installed);
        FailPoint.INSTALL_COMMITTED.reached();
        flush();
        FailPoint.INSTALL_FLUSHED.reached();
        noteMore.run();
        writeSynced((database, batch) -> {
            ColumnFamilyHandle state = database.handle(ColumnFamily.RAFT_STATE);
            batch.put(state, new StateKey(region, Kind.SNAPSHOT).encode(), snapshot);
            batch.delete(state, new StateKey(region, Kind.INSTALLING).encode());
        });
        FailPoint.INSTALLED.reached();
    }

    /**
     * Compacts the deleted ranges that are about to receive many files. Those files would otherwise
     * land on level 0, above the deleted data, and stall all writes.
     */
    private void compactBeforeIngest(RegionId region, KeyRange range, SnapshotFiles snapshot) {
        for (ColumnFamily family : ColumnFamily.replicated()) {
            if (snapshot.of(family).size() > FEW_TABLES) {
                live.<@Nullable Void>use(database -> {
                    database.compact(family, family.rangeOf(region, range));
                    return null;
                });
            }
        }
    }

    private void ingest(SnapshotFiles snapshot) {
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
        return live.use(database -> {
            try (RangeCursor cursor =
                    database.cursor(family, family.rangeOf(region, KeyRange.ALL), false)) {
                return reader.apply(cursor.entries());
            }
        });
    }

    /**
     * Returns a number that changes whenever {@link #install} or {@link #destroy} has replaced the
     * region's data. State that was cached under a different number is stale.
     */
    public long generation(RegionId region) {
        return generations.getOrDefault(region, 0L);
    }

    /** Whether an installation was begun and not finished. */
    public boolean isInstalling(RegionId region) {
        return mark(region) != null;
    }

    /**
     * Whether {@link #destroy} was begun and not finished: then it must be repeated, for the
     * replica was no member any more and would get its records again if it were started.
     */
    public boolean isBeingDestroyed(RegionId region) {
        return Arrays.equals(mark(region), DESTROYING);
    }

    private byte @Nullable [] mark(RegionId region) {
        byte[] key = new StateKey(region, Kind.INSTALLING).encode();
        return live.<byte @Nullable []>use(database -> database.get(ColumnFamily.RAFT_STATE, key));
    }

    /**
     * Removes a replica: records, log and all that is known of it, durably. To be repeated if it is
     * cut short; until then the region counts as one being installed.
     */
    public void destroy(RegionId region, KeyRange range) {
        mark(region, DESTROYING);
        FailPoint.DESTROY_MARKED.reached();
        clear(region, range);
        FailPoint.DESTROY_CLEARED.reached();
        flush();
        FailPoint.DESTROY_FLUSHED.reached();
        log(region).reset(1);
        log(region).save(HardState.NONE);
        FailPoint.DESTROY_LOG_RESET.reached();
        engine.removeRegion(region);
        FailPoint.DESTROYED.reached();
        logs.remove(region);
    }

    private void mark(RegionId region, byte[] why) {
        writeSynced((database, batch) ->
                batch.put(
                        database.handle(ColumnFamily.RAFT_STATE),
                        new StateKey(region, Kind.INSTALLING).encode(),
                        why));
    }

    /** Deletes the region's entries from every replicated column family, in memory. */
    private void clear(RegionId region, KeyRange range) {
        gate.needsReopening();
        WriteSet writes = new WriteSet();
        for (ColumnFamily family : ColumnFamily.replicated()) {
            writes.add(new RangeDeletion(family, family.rangeOf(region, range)));
        }
        commitReplacement(region, writes, ApplyState.NONE);
    }

    private void commitReplacement(RegionId region, WriteSet writes, ApplyState state) {
        RegionMetadata.addChanges(writes, region, engine.applyState(region), state);
        engine.commit(false, writes, region, state);
        generations.merge(region, 1L, Long::sum);
    }

    private static List<String> names(List<Path> files) {
        return files.stream().map(Path::toString).toList();
    }

    /**
     * A folder for table files on the engine's disk, empty; made if need be.
     *
     * @param name what for; the same name gives the same folder
     */
    public Path staging(String name) {
        return engine.staging(name);
    }

    private RaftLogStore logStore() {
        if (log == null) {
            throw new IllegalStateException("a placement driver has no Raft log");
        }
        return log;
    }

    /** Connects a Raft log to the write failure guard and to the data instance. */
    private final class LogHost implements RaftLog.Host {
        @Override
        public void write(RaftLog.Write write) {
            gate.refuseIfShut();
            try {
                write.run();
            } catch (DiskWriteException e) {
                gate.needsReopening(); // a failed log recovers only when the engine is reopened
                throw gate.failed(e);
            }
        }

        @Override
        public byte @Nullable [] snapshot(RegionId region) {
            byte[] key = new StateKey(region, Kind.SNAPSHOT).encode();
            return live.<byte @Nullable []>use(store -> store.get(ColumnFamily.RAFT_STATE, key));
        }

        @Override
        public void saveSnapshot(RegionId region, byte[] snapshot) {
            byte[] key = new StateKey(region, Kind.SNAPSHOT).encode();
            writeSynced((store, batch) ->
                    batch.put(store.handle(ColumnFamily.RAFT_STATE), key, snapshot));
        }
    }

    /**
     * How far the logs of all regions are durable, a number that grows with each change of them. If
     * a data folder ever comes back with a lesser one, it has lost what it had promised.
     */
    public long durableLogPosition() {
        return logStore().durablePosition();
    }

    /**
     * Writes snapshots and marks. Groups whose writes come while the disk syncs share the next
     * fsync, with no thread in between; what is applied meanwhile goes on.
     */
    private void writeSynced(Filling filling) {
        engine.change(database -> {
            try (WriteBatch batch = new WriteBatch()) {
                filling.fill(database, batch);
                database.writeThenSync(batch);
            }
        });
    }
}
