package io.flaredb.storage;

/** Thrown when the memory for the row cache cannot be allocated. */
public final class CacheAllocationException extends StorageException {
    public CacheAllocationException(String message, OutOfMemoryError cause) {
        super(message, cause);
    }
}
