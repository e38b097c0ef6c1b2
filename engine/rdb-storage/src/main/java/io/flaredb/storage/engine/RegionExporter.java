package io.flaredb.storage.engine;

import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.NotWritableException;
import io.flaredb.storage.ReadFailedException;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.RocksErrors;
import io.flaredb.storage.StorageException;
import io.flaredb.storage.datadir.DiskSpaceMonitor;
import io.flaredb.storage.snapshot.Canonicalizer;
import io.flaredb.storage.snapshot.RegionChecksum;
import io.flaredb.storage.snapshot.SnapshotFiles;
import io.flaredb.storage.snapshot.SstExporter;
import java.nio.file.Path;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.Semaphore;
import java.util.function.BooleanSupplier;
import org.rocksdb.RocksDBException;

/** Reads all data of a region at one point in time, to copy it or to checksum it. Thread-safe. */
public final class RegionExporter {
    private final StorageEngine engine;
    private final RocksHandle rocks;
    private final DiskSpaceMonitor space;
    private final DiskSpaceGuard spaceGuard;

    RegionExporter(
            StorageEngine engine,
            RocksHandle rocks,
            DiskSpaceMonitor space,
            DiskSpaceGuard spaceGuard) {
        this.engine = engine;
        this.rocks = rocks;
        this.space = space;
        this.spaceGuard = spaceGuard;
    }

    /**
     * Exports a point-in-time copy of a region's data to new SST files. Blocks until all data is
     * written. Reads and writes continue meanwhile, but closing the engine waits.
     *
     * @param initialRange the region's range, unless its apply state has one
     * @param directory an empty directory; the caller must delete the files
     * @param cancelled polled periodically
     * @throws java.util.concurrent.CancellationException if {@code cancelled} returned true
     * @throws IllegalStateException if the region's data is incomplete; see {@link
     *     InstallStateStore}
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
        spaceGuard.checkSpaceFor(2 * engine.approximateSizeBytes(range) + space.logHeadroomBytes());
        Path files = engine.staging("quarantine");
        try {
            export(region, range, files, cancelled);
            return engine.dataDirectory().quarantine(files, "region-" + region);
        } finally {
            engine.staging("quarantine"); // deletes an incomplete copy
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
}
