package io.flaredb.storage;

import org.jspecify.annotations.Nullable;

/**
 * The data folder cannot be used as it is: not a directory, not accessible, foreign files, an
 * unknown column family, another role, a newer format. It is left as it was.
 */
public final class DataDirectoryUnusableException extends StorageException {
    public DataDirectoryUnusableException(String message, @Nullable Throwable cause) {
        super(message, cause);
    }
}
