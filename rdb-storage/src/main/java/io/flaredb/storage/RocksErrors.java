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
                "data folder " + folder + " cannot be opened: " + reason(e), e);
    }

    public static StorageException onRead(Path folder, RocksDBException e) {
        if (isCorruption(e)) {
            return corruption(folder, e);
        }
        return new ReadFailedException(
                "data folder " + folder + " cannot be read: " + reason(e), e);
    }

    public static StorageException onWrite(Path folder, RocksDBException e) {
        if (isCorruption(e)) {
            return corruption(folder, e);
        }
        if (isStall(e)) {
            return new NotWritableException(
                    "data folder " + folder + " is not writable: flushing or compacting has failed",
                    e);
        }
        return new WriteFailedException(
                "writing to data folder "
                        + folder
                        + " failed, the outcome is unknown: "
                        + reason(e),
                e);
    }

    /**
     * Says as RocksDB would that a file beside it cannot be written, so that it ends alike.
     *
     * @param diskFull whether that is why
     */
    public static RocksDBException besideRocks(Throwable e, boolean diskFull) {
        Status.Code code =
                e instanceof DataCorruptionException ? Status.Code.Corruption : Status.Code.IOError;
        Status.SubCode detail = diskFull ? Status.SubCode.NoSpace : Status.SubCode.None;
        String message = String.valueOf(e.getMessage());
        RocksDBException failure = new RocksDBException(message, new Status(code, detail, message));
        failure.initCause(e);
        return failure;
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
                "data folder " + folder + " is damaged: " + e.getMessage(), e);
    }

    private static Status.@Nullable Code code(RocksDBException e) {
        return e.getStatus() == null ? null : e.getStatus().getCode();
    }
}
