package io.flaredb.storage;

import org.jspecify.annotations.Nullable;

/**
 * Thrown when a write is rejected because the disk is not writable, for example after an earlier
 * write failed. The write had no effect and can be retried. The message gives the reason.
 */
public final class NotWritableException extends StorageException {
    public NotWritableException(String message, @Nullable Throwable cause) {
        super(message, cause);
    }
}
