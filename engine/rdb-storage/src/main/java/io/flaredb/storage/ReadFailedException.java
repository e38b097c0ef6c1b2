package io.flaredb.storage;

import org.jspecify.annotations.Nullable;

/** Thrown when a read fails with an I/O error, as opposed to finding corrupt data. */
public final class ReadFailedException extends StorageException {
    public ReadFailedException(String message, @Nullable Throwable cause) {
        super(message, cause);
    }
}
