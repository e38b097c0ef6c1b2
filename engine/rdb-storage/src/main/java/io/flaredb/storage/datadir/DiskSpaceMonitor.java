package io.flaredb.storage.datadir;

import io.flaredb.storage.NotWritableException;
import io.flaredb.storage.StorageOptions;
import java.nio.file.Files;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * Compares the free space of a data directory's disk with the reserve that flushes and the Raft log
 * need. It samples the disk at most every 20 ms, so it is cheap enough for every write.
 * Thread-safe.
 *
 * <table>
 * <caption>The writes that a store accepts</caption>
 * <tr><th>Free space<th>Accepted
 * <tr><td>the reserve or more<td>all writes
 * <tr><td>half of the reserve<td>deletes, and all entries that a leader replicates
 * <tr><td>an eighth of the reserve (the floor)<td>deletes
 * <tr><td>less<td>only votes, flushes and log compaction
 * </table>
 *
 * <p>Another process can consume the free space at any time. A {@link ReserveFile} of half the
 * reserve therefore holds additional space, which is released when a write needs it.
 */
public final class DiskSpaceMonitor {
    private static final long SAMPLE_INTERVAL_NANOS = TimeUnit.MILLISECONDS.toNanos(20);

    /** The reserve is at most the disk capacity divided by this number. */
    private static final int RESERVE_DIVISOR = 4;

    /** Small memtables do not make log entries smaller. */
    private static final long MIN_RESERVE_BYTES = 64L << 20;

    /** The floor is the reserve divided by this number. */
    private static final int FLOOR_DIVISOR = 8;

    /** A delete occupies the log's WAL, an SST file of the log, and a tombstone. */
    private static final int DELETE_SPACE_AMPLIFICATION = 3;

    /** The reserve file is not created while this much space is free beyond the reserve. */
    private static final long RESERVE_FILE_THRESHOLD_BYTES = 8L << 30;

    /** How much all regions together may write before oversized Raft logs are compacted. */
    private static final long LOG_HEADROOM_BYTES = 1L << 30;

    /** The headroom is at most the disk capacity divided by this number. */
    private static final int LOG_HEADROOM_DIVISOR = 8;

    private final DataDirectory directory;
    private final long reserveBytes;
    private final long floorBytes;
    private final ReserveFile reserveFile;
    private volatile Sample last;

    private record Sample(long atNanos, long freeBytes) {}

    public DiskSpaceMonitor(DataDirectory directory, StorageOptions options) {
        this.directory = directory;
        // Four column families and the Raft log may each have to flush a full memtable while a WAL
        // of the same size exists. Expiries, leases and history have no WAL and fit in the margin.
        long forFlushes = 2 * (4 + 1) * options.writeBufferBytes();
        this.reserveBytes =
                Math.min(
                        Math.max(forFlushes, MIN_RESERVE_BYTES),
                        directory.diskBytes() / RESERVE_DIVISOR);
        this.floorBytes = reserveBytes / FLOOR_DIVISOR;
        this.reserveFile = directory.reserveFile();
        this.last = new Sample(System.nanoTime(), directory.freeBytes());
    }

    /**
     * Verifies that the reserve is intact.
     *
     * @throws NotWritableException if it is not
     */
    public void check() {
        String problem = problem();
        if (problem != null) {
            throw new NotWritableException(
                    "data directory " + directory.path() + " is not writable: " + problem, null);
        }
    }

    /**
     * Verifies that the reserve would still be intact after writing {@code bytes}.
     *
     * @throws NotWritableException if it would not
     */
    public void checkSpaceFor(long bytes) {
        check();
        if (!keepsReserveAfter(bytes)) {
            throw new NotWritableException(
                    "data directory %s has insufficient space for %d KiB more (%d KiB free, %d KiB required)"
                            .formatted(
                                    directory.path(),
                                    bytes / 1024,
                                    last.freeBytes() / 1024,
                                    reserveBytes / 1024),
                    null);
        }
    }

    /** Returns the capacity of the disk. */
    public long diskBytes() {
        return directory.diskBytes();
    }

    /** Returns how much the store can write before it rejects writes that add data. */
    public long writableBytes() {
        return Math.max(0, freeBytes() - reserveBytes);
    }

    /** Returns how much space must be freed before a restarted store can write {@code bytes}. */
    public long missingBytesFor(long bytes) {
        long unfilledBytes = Math.max(0, reserveBytes / 2 - reserveFile.sizeBytes());
        return bytes <= writableBytes()
                ? 0
                : Math.max(1, bytes + reserveBytes + unfilledBytes - freeBytes());
    }

    /** Returns whether there is enough free space to postpone Raft log compaction. */
    public boolean isAmple() {
        return problem() == null && keepsReserveAfter(logHeadroomBytes());
    }

    /** Returns the free space above the reserve that {@link #isAmple} requires. */
    public long logHeadroomBytes() {
        return Math.min(LOG_HEADROOM_BYTES, directory.diskBytes() / LOG_HEADROOM_DIVISOR);
    }

    /**
     * Returns whether the store could keep its watch history after writing {@code bytes}. A filling
     * disk fails this check after {@link #isAmple}, and before it rejects writes.
     */
    public boolean hasSpaceForHistory(long bytes) {
        return freeBytes() - bytes >= reserveBytes + logHeadroomBytes() / 2;
    }

    private boolean keepsReserveAfter(long bytes) {
        return last.freeBytes() - bytes >= reserveBytes;
    }

    /** Returns whether the reserve is in use, but enough of it is left to flush the memtables. */
    public boolean isOnReserve(long memtableBytes) {
        return isLow() && last.freeBytes() + reserveFile.sizeBytes() >= floorBytes + memtableBytes;
    }

    /** Returns whether the free space is below the reserve. */
    public boolean isLow() {
        return freeBytes() < reserveBytes;
    }

    /**
     * Returns whether a follower may append entries that add data. Its limit is lower than a
     * leader's, so that it can store the writes that the leader has already accepted.
     */
    public boolean hasSpaceForReplication() {
        return freeBytes() >= reserveBytes / 2;
    }

    /**
     * Returns whether log entries may use the reserve, and releases space from the reserve file if
     * that is necessary.
     *
     * @param bytes the size of the entries, including those that are in flight
     */
    public boolean tryUseReserve(long bytes) {
        return tryKeepFree(floorBytes + DELETE_SPACE_AMPLIFICATION * bytes);
    }

    /**
     * Like {@link #tryUseReserve}, for entries that add data. It stays above the floor, because
     * only a later delete or snapshot can free the disk, and these need the floor.
     */
    public boolean tryUseReserveForData(long bytes) {
        return tryKeepFree(floorBytes + floorBytes / 2 + DELETE_SPACE_AMPLIFICATION * bytes);
    }

    /**
     * Verifies that a snapshot fits. It may use the reserve temporarily, if the store regains that
     * space by deleting the data that the snapshot replaces.
     *
     * @throws NotWritableException if it does not fit
     */
    public void checkSpaceForSnapshot(long bytes, long replacedBytes) {
        boolean regainsSpace =
                bytes <= replacedBytes || freeBytes() + replacedBytes - bytes >= reserveBytes;
        if (!regainsSpace || !tryKeepFree(floorBytes + bytes)) {
            checkSpaceFor(bytes);
        }
    }

    /** Returns whether a compaction can write {@code bytes} without going below the floor. */
    public boolean hasRoomToCompact(long bytes) {
        return freeBytes() + reserveFile.sizeBytes() >= floorBytes + bytes;
    }

    private boolean tryKeepFree(long bytes) {
        long free = freeBytes();
        return free >= bytes || (free + reserveFile.sizeBytes() >= bytes && release(bytes));
    }

    /**
     * Releases space from the reserve file if a write that cannot be rejected might otherwise fail.
     *
     * @param bytes the size of the write, or 0 if it is small
     */
    public void makeRoomFor(long bytes) {
        if (reserveFile.sizeBytes() > 0 && freeBytes() - bytes < RESERVE_FILE_THRESHOLD_BYTES) {
            release(floorBytes / 2 + bytes);
        }
    }

    /**
     * Releases the reserve file after a write has failed for lack of space, and returns whether a
     * retry can succeed.
     */
    public boolean makeRoomForRetry() {
        release(reserveBytes);
        return last.freeBytes() >= floorBytes;
    }

    /**
     * Shrinks the reserve file unless {@code bytes} are free, and returns whether they are free
     * afterwards. It keeps the rest of the file, because another process may still be writing.
     */
    private boolean release(long bytes) {
        long free = sample();
        if (free < bytes) {
            reserveFile.shrinkBy(bytes - free + floorBytes);
            free = sample();
        }
        return free >= bytes;
    }

    /** Releases the reserve file if opening the storage engine may need its space. */
    public void makeRoomForOpening() {
        release(reserveBytes);
    }

    /** Returns whether {@link #fillReserveFile} would write anything. Never blocks. */
    public boolean shouldFillReserveFile() {
        long missingBytes = reserveBytes / 2 - reserveFile.sizeBytes();
        long spareBytes = freeBytes() - reserveBytes;
        return missingBytes > 0
                && spareBytes >= missingBytes
                && spareBytes - missingBytes < RESERVE_FILE_THRESHOLD_BYTES;
    }

    /** Creates or completes the reserve file, if it is needed and fits. Blocks on the disk. */
    public void fillReserveFile() {
        while (shouldFillReserveFile() && reserveFile.growTowards(reserveBytes / 2)) {
            sample();
        }
    }

    /** Returns the reason why writes must be rejected, or null if the reserve is intact. */
    public @Nullable String problem() {
        long free = freeBytes();
        if (free >= reserveBytes) {
            return null;
        }
        return Files.isDirectory(directory.path())
                ? "disk full (%d KiB free, %d KiB required)"
                        .formatted(free / 1024, reserveBytes / 1024)
                : "it has been deleted"; // a missing directory also reports no free space
    }

    private long freeBytes() {
        Sample sample = last;
        return System.nanoTime() - sample.atNanos() < SAMPLE_INTERVAL_NANOS
                ? sample.freeBytes()
                : sample();
    }

    private long sample() {
        Sample sample = new Sample(System.nanoTime(), directory.freeBytes());
        last = sample;
        return sample.freeBytes();
    }
}
