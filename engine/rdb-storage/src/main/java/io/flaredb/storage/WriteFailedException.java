package io.flaredb.storage;

import org.jspecify.annotations.Nullable;

/**
 * Thrown when the disk fails during a commit. The outcome is unknown: the whole batch may become
 * visible when writes resume or after a restart.
 */
public final class WriteFailedException extends StorageException {
    WriteFailedException(String message, @Nullable Throwable cause) {
        super(message, cause);
    }
}
