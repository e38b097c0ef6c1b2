package io.flaredb.storage;

import java.nio.file.Path;
import org.jspecify.annotations.Nullable;

/**
 * A write or fsync in the data directory failed, and its outcome is unknown. The storage engine
 * suspends writes and reports the failure to its callers as a {@link StorageException}.
 */
public final class DiskWriteException extends Exception {
    /** The cause of the failure, which determines how it is reported. */
    public enum Kind {
        DISK_FULL,
        CORRUPTION,
        IO_ERROR
    }

    private final Kind kind;

    public DiskWriteException(Kind kind, String message, @Nullable Throwable cause) {
        super(message, cause);
        this.kind = kind;
    }

    /**
     * Wraps a failure that is not known to be caused by a full disk, unless it is wrapped already.
     */
    public static DiskWriteException of(Throwable cause) {
        return cause instanceof DiskWriteException wrapped ? wrapped : of(cause, false);
    }

    /** Wraps a failure; {@code diskFull} states whether the disk ran out of space. */
    public static DiskWriteException of(Throwable cause, boolean diskFull) {
        Kind kind;
        if (cause instanceof DataCorruptionException) {
            kind = Kind.CORRUPTION;
        } else {
            kind = diskFull ? Kind.DISK_FULL : Kind.IO_ERROR;
        }
        return new DiskWriteException(kind, String.valueOf(cause.getMessage()), cause);
    }

    public Kind kind() {
        return kind;
    }

    /** Returns the exception that the storage engine's callers receive for this failure. */
    public StorageException toStorageException(Path dataDirectory) {
        return switch (kind) {
            case CORRUPTION ->
                    new DataCorruptionException(
                            "data directory " + dataDirectory + " is corrupt: " + reason(), this);
            case DISK_FULL, IO_ERROR ->
                    new WriteFailedException(
                            "writing to data directory %s failed: %s"
                                    .formatted(dataDirectory, reason()),
                            this);
        };
    }

    /** Returns a short description for error messages. */
    public String reason() {
        return kind == Kind.DISK_FULL ? "disk full" : String.valueOf(getMessage());
    }
}
