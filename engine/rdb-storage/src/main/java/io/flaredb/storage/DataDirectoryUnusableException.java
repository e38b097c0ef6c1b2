package io.flaredb.storage;

import org.jspecify.annotations.Nullable;

/**
 * Thrown when the data directory cannot be used: the path is not an accessible directory, or it has
 * unrelated files, an unknown column family, a different role or an unsupported format. The
 * directory is not modified.
 */
public final class DataDirectoryUnusableException extends StorageException {
    public DataDirectoryUnusableException(String message, @Nullable Throwable cause) {
        super(message, cause);
    }

    public DataDirectoryUnusableException(String message) {
        this(message, null);
    }
}
