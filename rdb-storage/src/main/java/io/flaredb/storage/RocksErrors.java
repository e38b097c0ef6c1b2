package io.flaredb.storage;

import java.nio.file.Path;
import org.jspecify.annotations.Nullable;
import org.rocksdb.RocksDBException;
import org.rocksdb.Status;

/** Says in our words what RocksDB reports. */
public final class RocksErrors {
    private RocksErrors() {}

    public static StorageException onOpen(Path folder, RocksDBException e) {
        if (isCorruption(e)) {
            return corruption(folder, e);
        }
        return new DataDirectoryUnusableException(
                "data directory " + folder + " cannot be opened: " + reason(e), e);
    }

    public static StorageException onRead(Path folder, RocksDBException e) {
        if (isCorruption(e)) {
            return corruption(folder, e);
        }
        return new ReadFailedException(
                "data directory " + folder + " cannot be read: " + reason(e), e);
    }

    public static StorageException onWrite(Path folder, RocksDBException e) {
        if (isStall(e)) {
            return new NotWritableException(
                    "data directory "
                            + folder
                            + " is not writable: flushing or compacting has failed",
                    e);
        }
        return asDiskWrite(e).toStorageException(folder);
    }

    /** Converts a failed write or fsync into the exception that all Raft log engines throw. */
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

    /** Whether nothing was written since the write would have had to wait. */
    public static boolean isStall(RocksDBException e) {
        return code(e) == Status.Code.Incomplete;
    }

    /** For people. */
    public static String reason(RocksDBException e) {
        return isDiskFull(e) ? "disk full" : String.valueOf(e.getMessage());
    }

    private static DataCorruptionException corruption(Path folder, RocksDBException e) {
        return new DataCorruptionException(
                "data directory " + folder + " is corrupt: " + e.getMessage(), e);
    }

    private static Status.@Nullable Code code(RocksDBException e) {
        return e.getStatus() == null ? null : e.getStatus().getCode();
    }
}
