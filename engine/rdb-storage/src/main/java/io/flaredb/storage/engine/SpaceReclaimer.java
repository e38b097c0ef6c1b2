package io.flaredb.storage.engine;

import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.RocksErrors;
import io.flaredb.storage.StorageException;
import io.flaredb.storage.datadir.DataDirectory;
import io.flaredb.storage.datadir.DiskSpaceMonitor;
import io.flaredb.storage.raftlog.RaftLogStore;
import io.flaredb.storage.rocks.FamilyCompactor;
import io.flaredb.storage.rocks.RocksStore;
import java.util.EnumMap;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import org.rocksdb.CompactRangeOptions;
import org.rocksdb.CompactRangeOptions.BottommostLevelCompaction;
import org.rocksdb.RocksDBException;

/**
 * Returns the disk space of deleted data and of compacted Raft log entries to the file system. It
 * has no thread of its own: the store calls it periodically.
 *
 * <p>Reads and writes continue during a compaction. The methods block, and throw {@link
 * StorageException} if a compaction fails or is cancelled. They must be called by one thread at a
 * time, except for {@link #cancel}.
 */
public final class SpaceReclaimer implements AutoCloseable {

    private final DataDirectory directory;
    private final RocksHandle rocks;
    private final RaftLogStore log;
    private final WriteFailureGuard guard;
    private final DiskSpaceMonitor space;
    private final DiskSpaceGuard spaceGuard;
    private final Map<ColumnFamily, FamilyCompactor> compactors = new EnumMap<>(ColumnFamily.class);
    private final CompactRangeOptions options =
            new CompactRangeOptions()
                    .setExclusiveManualCompaction(false)
                    .setAllowWriteStall(true) // otherwise it waits while level 0 is large
                    .setBottommostLevelCompaction(BottommostLevelCompaction.kForceOptimized)
                    .setCanceled(false); // creates the flag that a running compaction polls
    private @Nullable RocksStore compacted; // the instance that the compactors belong to

    SpaceReclaimer(
            DataDirectory directory,
            RocksHandle rocks,
            RaftLogStore log,
            WriteFailureGuard guard,
            DiskSpaceMonitor space,
            DiskSpaceGuard spaceGuard) {
        this.directory = directory;
        this.rocks = rocks;
        this.log = log;
        this.guard = guard;
        this.space = space;
        this.spaceGuard = spaceGuard;
    }

    /**
     * Compacts the ranges of raw and CAS keys that contain much deleted data. The threshold is
     * lower while the disk is full.
     *
     * @return whether keys were deleted since the last call, or a range was compacted
     */
    public boolean compactDeletedData() {
        boolean active = false;
        for (ColumnFamily family : ColumnFamily.replicated()) {
            if (family.isKeyedByUserKey()) {
                active |= compactGarbage(family);
            }
        }
        return active;
    }

    /** Compacts the trimmed parts of the watch history, like {@link #compactDeletedData}. */
    public void compactTrimmedHistory() {
        compactGarbage(ColumnFamily.HISTORY);
    }

    private boolean compactGarbage(ColumnFamily family) {

        return run(family, each -> each.compactGarbage(spaceGuard.notWritableReason() != null));
    }

    /** Compacts all data, except for the ranges whose output might not fit on the disk. */
    public void compactAllData() {
        for (ColumnFamily family : ColumnFamily.values()) {
            run(
                    family,
                    compactor -> {
                        compactor.compactAll();
                        return true;
                    });
        }
    }

    private interface Work {
        boolean run(FamilyCompactor compactor) throws RocksDBException;
    }

    private boolean run(ColumnFamily family, Work work) {
        guard.checkNotSuspended();
        return rocks.use(store -> {
            if (store != compacted) {
                compactors.clear();
                compacted = store;
            }
            FamilyCompactor compactor =
                    compactors.computeIfAbsent(
                            family, _ -> new FamilyCompactor(store, family, directory, options));
            try {
                // A compaction first flushes the memtables.
                space.makeRoomFor(store.property("rocksdb.cur-size-all-mem-tables"));
                compactor.limitJobs(spaceGuard.hasAmpleSpace());
                return work.run(compactor);
            } catch (RocksDBException e) {
                throw RocksErrors.asDiskWrite(e).toStorageException(directory.path());
            }
        });
    }

    /** Frees the space of the Raft log entries that have been deleted. */
    public void reclaimLogSpace() {
        guard.checkNotSuspended();
        log.reclaimSpace();
    }

    /** Returns the size of the data's SST files. */
    public long dataBytes() {
        return rocks.use(store -> store.property("rocksdb.live-sst-files-size"));
    }

    /** Returns the approximate disk space that the Raft logs occupy. */
    public long logBytes() {
        return log.sizeBytes();
    }

    /** Makes the running data compaction and all later ones end early. Any thread may call it. */
    public void cancel() {
        options.setCanceled(true);
    }

    /** Frees native memory. No other method may be running or be called later. */
    @Override
    public void close() {
        options.close();
    }
}
