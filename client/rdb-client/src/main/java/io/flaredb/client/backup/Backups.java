package io.flaredb.client.backup;

import java.nio.file.Path;

/**
 * Creates and restores backups. A backup is a set of files in a {@link BackupStorage} with both key
 * spaces at one timestamp, and the users, roles and token hashes. CAS keys keep their versions and
 * remaining TTLs. A key that is attached to a lease gets the lease's remaining time as its TTL. The
 * keys of locks and elections are omitted, so none is held after a restore. {@link BackupFiles}
 * reads a backup without a cluster.
 *
 * <p>With TLS, the caller must be a cluster administrator. The methods block, and use bounded
 * memory. The client's timeout applies to each request, not to the whole call. A local I/O error is
 * thrown as {@link java.io.UncheckedIOException}. Thread-safe.
 */
public interface Backups {
    /** Creates a full backup with the default options. */
    default BackupInfo create(Path directory) {
        return create(directory, BackupOptions.DEFAULT);
    }

    /** Like {@link #create(BackupStorage, BackupOptions)}, for a directory. */
    default BackupInfo create(Path directory, BackupOptions options) {
        return create(BackupStorage.directory(directory), options);
    }

    /**
     * Creates a backup while the cluster serves. It is durable on return. After an exception, its
     * files have been deleted if the storage allows it. It writes to the storage before it reads
     * any key.
     *
     * <p>The cluster then records the time for its metrics. A failure of that step is only logged.
     *
     * @param storage must be absent or empty
     * @throws io.flaredb.client.RequestRejectedException if the storage is not empty, or the base
     *     is in another kind of storage, is from another cluster or ends a chain of 100 backups
     * @throws io.flaredb.client.CorruptionException if a file of the base is missing or corrupt
     * @throws io.flaredb.client.UnavailableException if a region is unavailable, or the snapshot is
     *     lost. A snapshot lasts at most 24 hours.
     * @throws io.flaredb.client.OutcomeUnknownException if the storage did not confirm the last
     *     write; verify the backup
     */
    BackupInfo create(BackupStorage storage, BackupOptions options);

    /** Restores a backup with the default options. */
    default RestoreResult restore(Path directory) {
        return restore(directory, RestoreOptions.DEFAULT);
    }

    /** Like {@link #restore(BackupStorage, RestoreOptions)}, for a directory. */
    default RestoreResult restore(Path directory, RestoreOptions options) {
        return restore(BackupStorage.directory(directory), options);
    }

    /**
     * Verifies a backup and then loads it into this cluster, which must have no keys. The cluster
     * serves no keys until all are loaded. They are durable on return. Later versions and
     * timestamps are above those of the original cluster; see {@link RestoreOptions#withAbove}.
     *
     * <p>The backup's users and roles replace those of the same names. The caller remains an
     * administrator.
     *
     * @throws io.flaredb.client.CorruptionException if the backup fails {@link BackupFiles#verify}.
     *     The cluster is then unchanged.
     * @throws io.flaredb.client.RequestRejectedException if the cluster holds data or cannot add
     *     the backup's users and roles, if {@link BackupFiles#verify} cannot check an etcd key
     *     space, or if a later restore has superseded this one
     * @throws io.flaredb.client.OutcomeUnknownException if the restore was interrupted, or has
     *     failed after it closed the cluster, for example on a full disk; call this method again
     */
    RestoreResult restore(BackupStorage storage, RestoreOptions options);
}
