package io.flaredb.storage.engine;

import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.DiskWriteException;
import io.flaredb.storage.NotWritableException;
import io.flaredb.storage.RocksErrors;
import io.flaredb.storage.StorageException;
import io.flaredb.storage.StorageOptions;
import io.flaredb.storage.datadir.DataDirectory;
import io.flaredb.storage.rocks.RocksDirectory;
import org.jspecify.annotations.Nullable;
import org.rocksdb.RocksDBException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Suspends writes after a write fails. Later writers attempt the recovery, so no background thread
 * is needed to monitor the disk. Thread-safe.
 */
final class WriteFailureGuard {
    private static final Logger LOG = LoggerFactory.getLogger(WriteFailureGuard.class);

    /**
     * The minimum interval between recovery attempts. Each attempt reopens RocksDB, which blocks
     * reads.
     */
    private static final long RETRY_NANOS = 1_000_000_000L;

    /** Limits the free space required for the new WAL to 1/16 of the disk. */
    private static final int DISK_DIVISOR = 16;

    private final DataDirectory directory;
    private final StorageOptions options;
    private final RocksHandle rocks;
    private volatile @Nullable String reason;
    private volatile boolean recoveryDisabled;
    private boolean diskFull; // guarded by this
    private boolean corrupt; // guarded by this
    private @Nullable Long lastAttemptNanos; // guarded by this

    WriteFailureGuard(DataDirectory directory, StorageOptions options, RocksHandle rocks) {
        this.directory = directory;
        this.options = options;
        this.rocks = rocks;
    }

    /** Returns why writes are suspended, or null if they are not. */
    @Nullable String reason() {
        return reason;
    }

    /**
     * Makes any later suspension permanent. Call it before writing without the WAL, because
     * reopening RocksDB would lose such writes.
     */
    void disableRecovery() {
        recoveryDisabled = true;
    }

    /** Throws {@link NotWritableException} if writes are suspended. */
    void checkNotSuspended() {
        if (reason != null) {
            throw notWritable();
        }
    }

    /**
     * Returns the exception to throw for a failed write. Suspends writes unless the cause is a
     * write stall, in which case nothing was written.
     */
    StorageException failed(RocksDBException e) {
        return RocksErrors.isStall(e)
                ? RocksErrors.onWrite(directory.path(), e)
                : failed(RocksErrors.asDiskWrite(e));
    }

    /** Suspends writes and returns the exception to throw for the failed one. */
    synchronized StorageException failed(DiskWriteException e) {
        StorageException failure = e.toStorageException(directory.path());
        diskFull = e.kind() == DiskWriteException.Kind.DISK_FULL;
        corrupt = e.kind() == DiskWriteException.Kind.CORRUPTION;
        reason = e.reason();
        LOG.error("writes are suspended: {}", failure.getMessage());
        return failure;
    }

    /**
     * Returns normally if the engine is writable, reopening RocksDB first if writes were suspended.
     *
     * @param reload reloads cached metadata, which the failed write may have changed
     * @throws NotWritableException if writes remain suspended
     * @throws DataCorruptionException if reopening finds corruption
     */
    synchronized void ensureWritable(Runnable reload) {
        if (reason == null) {
            return;
        }
        if (corrupt || recoveryDisabled || !shouldAttemptRecovery()) {
            throw notWritable();
        }
        lastAttemptNanos = System.nanoTime();
        try {
            rocks.reopen();
            reload.run();
        } catch (DataCorruptionException e) { // not recoverable
            corrupt = true;
            throw e;
        } catch (StorageException e) {
            LOG.warn("writes stay suspended: {}", e.getMessage());
            throw notWritable();
        }
        reason = null;
        LOG.info("writes to data directory {} have resumed", directory.path());
    }

    /**
     * Returns the free space needed to reopen RocksDB, which flushes the old WAL files to SST files
     * and starts a new WAL. With less space, it would fail midway or at the first write. A small
     * disk is not required to have space for a whole memtable.
     */
    private long neededBytes() {
        return RocksDirectory.walBytes(directory.path())
                + Math.min(options.writeBufferBytes(), directory.diskBytes() / DISK_DIVISOR);
    }

    private boolean shouldAttemptRecovery() {
        if (diskFull && directory.freeBytes() < neededBytes()) {
            return false;
        }
        return lastAttemptNanos == null || System.nanoTime() - lastAttemptNanos >= RETRY_NANOS;
    }

    private synchronized NotWritableException notWritable() {
        String space =
                diskFull
                        ? " (%d KiB free, %d KiB required)"
                                .formatted(directory.freeBytes() / 1024, neededBytes() / 1024)
                        : "";
        return new NotWritableException(
                "data directory " + directory.path() + " is not writable: " + reason + space, null);
    }
}
