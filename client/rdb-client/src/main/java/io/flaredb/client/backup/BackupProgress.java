package io.flaredb.client.backup;

/**
 * Receives the progress of a backup, verification or restore on the calling thread. An exception
 * ends the operation.
 */
@FunctionalInterface
public interface BackupProgress {
    /** Ignores the progress. A backup then does not count the keys in advance. */
    BackupProgress NONE = (stage, done, total) -> {};

    /** The activity that is being measured. */
    enum Stage {
        /** Verifying the entries, in bytes. */
        VERIFY,
        /** Reading the cluster, in keys. */
        COPY,
        /** Writing to the cluster, in bytes. */
        LOAD
    }

    /**
     * Reports that {@code done} of {@code total} units are complete. It may be called for every
     * key.
     */
    void onProgress(Stage stage, long done, long total);
}
