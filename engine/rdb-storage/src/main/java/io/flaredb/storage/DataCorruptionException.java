package io.flaredb.storage;

import org.jspecify.annotations.Nullable;

/** Thrown when stored data is corrupt. Corrupt data is never served; restore a backup. */
public final class DataCorruptionException extends StorageException {
    /**
     * Public so that the owners of opaque data, such as region descriptors, can report corruption.
     */
    public DataCorruptionException(String message, @Nullable Throwable cause) {
        super(message, cause);
    }

    public DataCorruptionException(String message) {
        this(message, null);
    }
}
