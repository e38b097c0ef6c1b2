package io.flaredb.storage.datadir;

import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.NotWritableException;
import io.flaredb.storage.StorageOptions;
import java.nio.file.Files;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * Compares the free space of a data directory's disk with the reserve that flushes and the Raft log
 * need. It samples the disk at most every 20 ms, so it is cheap enough for every write.
 * Thread-safe.
 */
public final class DiskSpaceMonitor {
    private static final long SAMPLE_INTERVAL_NANOS = TimeUnit.MILLISECONDS.toNanos(20);

    /** The reserve is at most the disk capacity divided by this number. */
    private static final int RESERVE_DIVISOR = 4;

    /** How much all regions together may write before oversized Raft logs are compacted. */
    private static final long LOG_HEADROOM_BYTES = 1L << 30;

    /** The headroom is at most the disk capacity divided by this number. */
    private static final int LOG_HEADROOM_DIVISOR = 8;

    private final DataDirectory directory;
    private final long reserveBytes;
    private volatile Sample last;

    private record Sample(long atNanos, long freeBytes) {}

    public DiskSpaceMonitor(DataDirectory directory, StorageOptions options) {
        this.directory = directory;
        // Each column family may have to flush a full memtable while a WAL of the same size exists.
        // The Raft log counts as one more, because it is compacted only up to the flushed index.
        long forFlushes = 2L * (ColumnFamily.values().length + 1) * options.writeBufferBytes();
        this.reserveBytes = Math.min(forFlushes, directory.diskBytes() / RESERVE_DIVISOR);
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

    /** Returns whether there is enough free space to postpone Raft log compaction. */
    public boolean isAmple() {
        return problem() == null
                && keepsReserveAfter(
                        Math.min(LOG_HEADROOM_BYTES, directory.diskBytes() / LOG_HEADROOM_DIVISOR));
    }

    private boolean keepsReserveAfter(long bytes) {
        return last.freeBytes() - bytes >= reserveBytes;
    }

    /** Returns whether the reserve is in use, but enough of it is left to flush the memtables. */
    public boolean isOnReserve() {
        return problem() != null && last.freeBytes() >= reserveBytes / 2;
    }

    /** Returns the reason why writes must be rejected, or null if the reserve is intact. */
    public @Nullable String problem() {
        Sample sample = last;
        long now = System.nanoTime();
        if (now - sample.atNanos() >= SAMPLE_INTERVAL_NANOS) {
            sample = new Sample(now, directory.freeBytes());
            last = sample;
        }
        if (sample.freeBytes() >= reserveBytes) {
            return null;
        }
        return Files.isDirectory(directory.path())
                ? "disk full (%d KiB free, %d KiB required)"
                        .formatted(sample.freeBytes() / 1024, reserveBytes / 1024)
                : "it has been deleted"; // a missing directory also reports no free space
    }
}
