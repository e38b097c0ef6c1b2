package io.flaredb.storage.snapshot;

import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.FailPoint;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.datadir.DiskSpaceMonitor;
import io.flaredb.storage.meta.ApplyState;
import io.flaredb.storage.meta.RegionMetadata;
import io.flaredb.storage.meta.StateKey;
import io.flaredb.storage.rocks.RangeCursor;
import io.flaredb.storage.rocks.RocksStore;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CancellationException;
import java.util.function.BooleanSupplier;
import org.rocksdb.EnvOptions;
import org.rocksdb.Options;
import org.rocksdb.ReadOptions;
import org.rocksdb.RocksDBException;
import org.rocksdb.Snapshot;
import org.rocksdb.SstFileWriter;

/** Exports a region's replicated column families to SST files, all from one RocksDB snapshot. */
public final class SstExporter {
    private static final long MAX_FILE_BYTES = 64L << 20;
    private static final int ENTRIES_BETWEEN_CHECKS = 1_024;
    private static final long BYTES_BETWEEN_CHECKS = 1L << 20;

    private final RegionId region;
    private final KeyRange initialRange;
    private final Path directory;
    private final BooleanSupplier cancelled;
    private final DiskSpaceMonitor space;

    /**
     * Creates the service.
     *
     * @param initialRange see {@link ApplyState#rangeOr}
     * @param directory an empty directory that receives the files
     * @param cancelled polled periodically
     * @param space checked whenever {@code cancelled} is polled
     */
    public SstExporter(
            RegionId region,
            KeyRange initialRange,
            Path directory,
            BooleanSupplier cancelled,
            DiskSpaceMonitor space) {
        this.region = region;
        this.initialRange = initialRange;
        this.directory = directory;
        this.cancelled = cancelled;
        this.space = space;
    }

    /** Writes the files. */
    public SnapshotFiles from(RocksStore store) throws RocksDBException {
        Snapshot snapshot = store.snapshot();
        FailPoint.EXPORTING.reached();
        try (ReadOptions options = new ReadOptions().setSnapshot(snapshot).setFillCache(false)) {
            checkComplete(store, options);
            ApplyState state = RegionMetadata.readApplyState(store, options, region);
            Map<ColumnFamily, List<Path>> files = new EnumMap<>(ColumnFamily.class);
            for (ColumnFamily family : ColumnFamily.replicated()) {
                if (family != ColumnFamily.HISTORY || hasSpaceForHistory(store)) {
                    files.put(family, export(store, options, family, state.rangeOr(initialRange)));
                }
            }
            return new SnapshotFiles(state, files);
        } finally {
            store.release(snapshot);
        }
    }

    private boolean hasSpaceForHistory(RocksStore store) {
        KeyRange keys = ColumnFamily.HISTORY.rangeOf(region, KeyRange.ALL);
        return space.hasSpaceForHistory(
                store.approximateBytes(ColumnFamily.HISTORY, List.of(keys))[0]);
    }

    /** The install state is written before the old data is deleted, and is cleared last. */
    private void checkComplete(RocksStore store, ReadOptions options) {
        byte[] key = new StateKey(region, StateKey.Kind.INSTALLING).encode();
        if (store.get(ColumnFamily.RAFT_STATE, options, key) != null) {
            throw new IllegalStateException(
                    "the data of region " + region + " is being replaced or deleted");
        }
    }

    private List<Path> export(
            RocksStore store, ReadOptions options, ColumnFamily family, KeyRange range)
            throws RocksDBException {
        List<Path> files = new ArrayList<>();
        try (RangeCursor cursor =
                new RangeCursor(store, family, family.rangeOf(region, range), options, false)) {
            for (boolean more = cursor.next(); more; ) {
                Path file = directory.resolve(family.familyName() + "-" + files.size() + ".table");
                more = writeFile(store, cursor, file);
                files.add(file);
            }
        }
        return files;
    }

    /** Fills one file, starting at the cursor's current entry. Returns whether entries remain. */
    private boolean writeFile(RocksStore store, RangeCursor cursor, Path file)
            throws RocksDBException {
        try (EnvOptions env = new EnvOptions();
                Options options = store.sstOptions();
                SstFileWriter writer = new SstFileWriter(env, options)) {
            writer.open(file.toString());
            int entries = 0;
            long bytes = 0;
            long keyBytes = 0; // bounds the index, which the writer holds in memory

            boolean more = true;
            for (boolean full = false; more && !full; more = cursor.next()) {
                byte[] key = cursor.key();
                byte[] value = cursor.value();
                writer.put(key, value);
                entries++;
                keyBytes += key.length;
                bytes += key.length + value.length;
                if (entries >= ENTRIES_BETWEEN_CHECKS || bytes >= BYTES_BETWEEN_CHECKS) {
                    entries = 0;
                    bytes = 0;
                    checkMayContinue();
                    full = Math.max(writer.fileSize(), keyBytes) >= MAX_FILE_BYTES;
                }
            }
            writer.finish();
            return more;
        }
    }

    private void checkMayContinue() {
        if (cancelled.getAsBoolean()) {
            throw new CancellationException("export of region " + region);
        }
        space.check();
    }
}
