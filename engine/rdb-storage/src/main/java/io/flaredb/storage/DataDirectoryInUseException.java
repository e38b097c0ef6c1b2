package io.flaredb.storage;

import org.jspecify.annotations.Nullable;

/** Thrown when another process, or another engine in this process, has the data directory open. */
public final class DataDirectoryInUseException extends StorageException {
    public DataDirectoryInUseException(String message, @Nullable Throwable cause) {
        super(message, cause);
    }
}
