package io.flaredb.storage;

import java.nio.file.Path;
import org.jspecify.annotations.Nullable;
import org.rocksdb.RocksDBException;
import org.rocksdb.Status;

/** Maps RocksDB errors to {@link StorageException} and {@link DiskWriteException}. */
public final class RocksErrors {
    private RocksErrors() {}

    public static StorageException onOpen(Path directory, RocksDBException e) {
        if (isCorruption(e)) {
            return corruption(directory, e);
        }
        return new DataDirectoryUnusableException(
                "data directory " + directory + " cannot be opened: " + reason(e), e);
    }

    public static StorageException onRead(Path directory, RocksDBException e) {
        if (isCorruption(e)) {
            return corruption(directory, e);
        }
        return new ReadFailedException(
                "data directory " + directory + " cannot be read: " + reason(e), e);
    }

    public static StorageException onWrite(Path directory, RocksDBException e) {
        if (isStall(e)) {
            return new NotWritableException(
                    "data directory "
                            + directory
                            + " is not writable: flushing or compacting has failed",
                    e);
        }
        return asDiskWrite(e).toStorageException(directory);
    }

    /** Converts a failed write or fsync into a {@link DiskWriteException}. */
    public static DiskWriteException asDiskWrite(RocksDBException e) {
        return isCorruption(e)
                ? new DiskWriteException(DiskWriteException.Kind.CORRUPTION, reason(e), e)
                : DiskWriteException.of(e, isDiskFull(e));
    }

    static boolean isCorruption(RocksDBException e) {
        return code(e) == Status.Code.Corruption;
    }

    public static boolean isDiskFull(RocksDBException e) {
        return e.getStatus() != null && e.getStatus().getSubCode() == Status.SubCode.NoSpace;
    }

    /** Returns whether RocksDB rejected a write because of a write stall. Nothing was written. */
    public static boolean isStall(RocksDBException e) {
        return code(e) == Status.Code.Incomplete;
    }

    /** Returns a short description for error messages. */
    public static String reason(RocksDBException e) {
        return isDiskFull(e) ? "disk full" : String.valueOf(e.getMessage());
    }

    private static DataCorruptionException corruption(Path directory, RocksDBException e) {
        return new DataCorruptionException(
                "data directory " + directory + " is corrupt: " + e.getMessage(), e);
    }

    private static Status.@Nullable Code code(RocksDBException e) {
        return e.getStatus() == null ? null : e.getStatus().getCode();
    }
}
