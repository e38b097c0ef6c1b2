package io.flaredb.storage.rocks;

import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.datadir.DataDirectory;
import io.flaredb.storage.rocks.GarbageEstimator.NewerEntries;
import java.util.ArrayList;
import java.util.List;
import org.rocksdb.ColumnFamilyOptions;
import org.rocksdb.CompactRangeOptions;
import org.rocksdb.MutableColumnFamilyOptions;
import org.rocksdb.RocksDBException;

/**
 * Compacts the key ranges of one column family that contain much garbage. RocksDB schedules
 * compactions by the amount of new data, and a delete adds almost none.
 *
 * <p>The compactor works on the range of one SST file at a time, and skips a range if the output
 * might not fit on the disk. Not thread-safe.
 */
public final class FamilyCompactor {
    /** A range is compacted if at least this share of it is garbage. This bounds the work. */
    private static final double MIN_GARBAGE_SHARE = 0.25;

    /** The share that applies while the store rejects writes for lack of space. */
    private static final double MIN_GARBAGE_SHARE_ON_FULL_DISK = 0.005;

    /** The garbage must also be this share of the newer files that are rewritten on the way. */
    private static final double MIN_SHARE_OF_JOB = 0.125;

    /** Less garbage and fewer tombstones than this do not justify a flush. */
    private static final long MIN_GARBAGE_BYTES = 1 << 20;

    private static final long MIN_TOMBSTONES = 5_000;

    /** A burst of deletes has ended if the tombstones grew by less than this share. */
    private static final double MAX_GROWTH_AFTER_BURST = 0.1;

    /** The size limit of a compaction job while the disk is nearly full. */
    private static final long SMALL_JOB_BYTES = 64L << 20;

    /** Leaves space for errors of the estimate and for concurrent writes to the Raft log. */
    private static final double SPACE_SAFETY_FACTOR = 1.5;

    /** The number of level 0 files that start a compaction while the disk is nearly full. */
    private static final int SMALL_LEVEL_0_FILES = 2;

    /** On a full disk, pinned garbage is first compacted at this call. A power of two. */
    private static final int FIRST_PINNED_CALL = 4;

    /** The intervals start again when the pinned garbage has grown by this factor. */
    private static final double PINNED_GROWTH = 1.125;

    /** The options that decide how much space RocksDB's own compactions need. */
    private record JobLimits(
            long jobBytes,
            long baseLevelBytes,
            int level0Files,
            int level0StopFiles,
            boolean paused) {}

    private final RocksStore store;
    private final ColumnFamily family;
    private final DataDirectory directory;
    private final CompactRangeOptions options;
    private final GarbageEstimator estimator;
    private JobLimits limits;
    private long lastTombstones;
    private long pinnedCalls; // that have found nothing else to compact on a full disk
    private long compactedPinnedBytes; // at the last attempt
    private long settledSequence = -1; // no work remained at this RocksDB sequence number

    /**
     * Creates a compactor.
     *
     * @param options used for every compaction; cancelling them also ends the running call
     */
    public FamilyCompactor(
            RocksStore store,
            ColumnFamily family,
            DataDirectory directory,
            CompactRangeOptions options) {
        this.store = store;
        this.family = family;
        this.directory = directory;
        this.options = options;
        this.estimator = new GarbageEstimator(store, family);
        this.limits = normalLimits();
    }

    /**
     * Adapts RocksDB's own compactions to the free space. RocksDB does not check it, and a job that
     * fills the disk would make the next write to the Raft log fail. Without ample space, the jobs
     * are small, and they pause while the next one might not fit.
     */
    public void limitJobs(boolean ampleSpace) throws RocksDBException {
        JobLimits next = ampleSpace ? normalLimits() : smallLimits();
        if (!next.equals(limits)) {
            MutableColumnFamilyOptions changed =
                    MutableColumnFamilyOptions.builder()
                            .setMaxCompactionBytes(next.jobBytes())
                            .setMaxBytesForLevelBase(next.baseLevelBytes())
                            .setLevel0FileNumCompactionTrigger(next.level0Files())
                            .setLevel0SlowdownWritesTrigger(next.level0StopFiles())
                            .setLevel0StopWritesTrigger(next.level0StopFiles())
                            .setDisableAutoCompactions(next.paused())
                            .build();
            store.rocks().setOptions(store.handle(family), changed);
            limits = next;
        }
    }

    private JobLimits normalLimits() {
        ColumnFamilyOptions normal = store.familyOptions();
        return new JobLimits(
                normal.maxCompactionBytes(),
                normal.maxBytesForLevelBase(),
                normal.level0FileNumCompactionTrigger(),
                normal.level0StopWritesTrigger(),
                false);
    }

    private JobLimits smallLimits() throws RocksDBException {
        JobLimits normal = normalLimits();
        long jobBytes = Math.min(normal.jobBytes(), SMALL_JOB_BYTES);
        return new JobLimits(
                jobBytes,
                Math.min(normal.baseLevelBytes(), SMALL_JOB_BYTES),
                SMALL_LEVEL_0_FILES,
                RocksOptionsFactory.MIN_LEVEL_0_STOP_FILES,
                !fits(Math.max(jobBytes, sizeBytes(layout().level0Job()))));
    }

    /**
     * Compacts the ranges that are worth it.
     *
     * @param diskFull whether the store rejects writes for lack of space
     * @return whether keys were deleted since the last call, or a range was compacted
     */
    public boolean compactGarbage(boolean diskFull) throws RocksDBException {
        store.drain();
        long sequence = store.rocks().getLatestSequenceNumber();
        List<KeyRange> deleted = store.takeDeletedRanges(family);
        if (sequence == settledSequence && deleted.isEmpty() && !diskFull) {
            return false;
        }
        long tombstones = property("rocksdb.num-deletes-active-mem-table");
        long added = tombstones >= lastTombstones ? tombstones - lastTombstones : tombstones;
        lastTombstones = tombstones;
        boolean burstEnded =
                tombstones >= MIN_TOMBSTONES && added < tombstones * MAX_GROWTH_AFTER_BURST;
        if ((burstEnded || !deleted.isEmpty()) && fits(0)) {
            store.flush(); // scans step over the deleted entries of a memtable one by one
        }

        SstLayout layout = layout();
        boolean complete =
                estimator.update(layout, memtable(), deleted, diskFull, options::canceled);
        List<SstFile> selected = select(layout, diskFull);
        boolean compacted = compact(selected);
        if (!diskFull) {
            pinnedCalls = 0;
        } else if (!compacted) {
            compacted = compact(selectPinned(layout));
        }
        // A deletion needs a second pass, in case RocksDB replaced a file during its measurement.
        boolean settled = complete && selected.isEmpty() && added == 0 && deleted.isEmpty();
        settledSequence = settled ? sequence : -1;
        return compacted || added > 0 || !deleted.isEmpty();
    }

    /** Compacts all files, except for the ranges whose output might not fit on the disk. */
    public void compactAll() throws RocksDBException {
        store.drain();
        if (fits(property("rocksdb.live-sst-files-size"))) {
            store.rocks().compactRange(store.handle(family), null, null, options);
        } else {
            SstLayout layout = layout();
            estimator.update(layout, memtable(), List.of(), true, options::canceled);
            compact(layout.files().reversed());
        }
    }

    /** Returns the files whose ranges are worth compacting, from the last level upward. */
    private List<SstFile> select(SstLayout layout, boolean diskFull) {
        double minShare = diskFull ? MIN_GARBAGE_SHARE_ON_FULL_DISK : MIN_GARBAGE_SHARE;
        List<SstFile> selected = new ArrayList<>();
        for (SstFile file : layout.files().reversed()) {
            if (estimator.garbageBytes(file) > file.sizeBytes * minShare) {
                List<SstFile> range = layout.below(file);
                range.add(file);
                if (garbageBytes(range) >= sizeBytes(range) * minShare) {
                    selected.add(file);
                }
            }
        }
        if (diskFull || selected.isEmpty()) {
            return selected;
        }
        long garbageBytes = garbageBytes(selected);
        long tombstones = selected.stream().mapToLong(file -> file.tombstones).sum();
        long firstJobBytes = sizeBytes(layout.jobsFor(selected.getFirst()).getFirst());
        boolean worthwhile =
                (garbageBytes >= MIN_GARBAGE_BYTES || tombstones >= MIN_TOMBSTONES)
                        && garbageBytes >= firstJobBytes * MIN_SHARE_OF_JOB;
        return worthwhile ? selected : List.of();
    }

    /**
     * Returns the files with pinned garbage, at doubling intervals. Only a compaction shows which
     * of that garbage was written after the snapshots, and can be dropped while they are open.
     */
    private List<SstFile> selectPinned(SstLayout layout) {
        List<SstFile> pinned =
                layout.files().reversed().stream()
                        .filter(file ->
                                estimator.pinnedBytes(file)
                                        > file.sizeBytes * MIN_GARBAGE_SHARE_ON_FULL_DISK)
                        .toList();
        long bytes = pinned.stream().mapToLong(estimator::pinnedBytes).sum();
        if (pinnedCalls >= FIRST_PINNED_CALL && bytes > compactedPinnedBytes * PINNED_GROWTH) {
            pinnedCalls = 0;
        }
        if (++pinnedCalls < FIRST_PINNED_CALL || Long.bitCount(pinnedCalls) > 1) {
            return List.of();
        }
        compactedPinnedBytes = bytes;
        return pinned;
    }

    private boolean compact(List<SstFile> files) throws RocksDBException {
        boolean compacted = false;
        for (SstFile file : files) {
            if (options.canceled()) {
                break;
            }
            SstLayout layout = layout();
            boolean isLive = layout.files().stream().anyMatch(live -> live.path.equals(file.path));
            if (isLive && allFit(layout.jobsFor(file))) {
                store.rocks()
                        .compactRange(store.handle(family), file.firstKey, file.lastKey, options);
                compacted = true;
            }
        }
        return compacted;
    }

    /** RocksDB deletes the input files of a job only after it has written all output files. */
    private boolean allFit(List<List<SstFile>> jobs) throws RocksDBException {
        for (List<SstFile> job : jobs) {
            if (fits(sizeBytes(job))) {
                continue;
            }
            long outputBytes = 0;
            for (SstFile input : job) {
                outputBytes += estimator.liveBytes(input);
            }
            if (!fits(outputBytes)) {
                return false;
            }
        }
        return true;
    }

    /** A compaction first flushes the memtables of all column families. */
    private boolean fits(long outputBytes) {
        return outputBytes * SPACE_SAFETY_FACTOR + store.property("rocksdb.cur-size-all-mem-tables")
                < directory.freeBytes();
    }

    private long garbageBytes(List<SstFile> files) {
        return files.stream().mapToLong(estimator::garbageBytes).sum();
    }

    private static long sizeBytes(List<SstFile> files) {
        return files.stream().mapToLong(file -> file.sizeBytes).sum();
    }

    private SstLayout layout() throws RocksDBException {
        return new SstLayout(store.rocks(), store.handle(family));
    }

    private NewerEntries memtable() throws RocksDBException {
        return new NewerEntries(
                property("rocksdb.num-entries-active-mem-table")
                        + property("rocksdb.num-entries-imm-mem-tables"),
                property("rocksdb.num-deletes-active-mem-table")
                        + property("rocksdb.num-deletes-imm-mem-tables"),
                property("rocksdb.cur-size-all-mem-tables"));
    }

    private long property(String name) throws RocksDBException {
        return store.rocks().getLongProperty(store.handle(family), name);
    }
}
