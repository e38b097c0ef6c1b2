package io.flaredb.client.backup;

import io.flaredb.client.internal.backups.BackupChain;
import io.flaredb.client.internal.backups.StoredBackup;
import java.nio.file.Path;

/**
 * Reads backups without a cluster. A local I/O error is thrown as {@link
 * java.io.UncheckedIOException}. Thread-safe.
 */
public final class BackupFiles {
    private BackupFiles() {}

    /** Describes the backup in a directory. */
    public static BackupInfo describe(Path directory) {
        return describe(BackupStorage.directory(directory));
    }

    /**
     * Reads a backup's manifest and checks the sizes of its files. It reads neither the data nor
     * the base.
     *
     * @throws io.flaredb.client.CorruptionException if a file is missing or truncated, or the
     *     manifest is corrupt. The message names the file.
     */
    public static BackupInfo describe(BackupStorage storage) {
        return StoredBackup.open(storage).describe();
    }

    /** Verifies the backup in a directory without reporting progress. */
    public static BackupInfo verify(Path directory) {
        return verify(BackupStorage.directory(directory), BackupProgress.NONE);
    }

    /**
     * Checks that a backup can be restored and then served: the checksums of its files and those of
     * its bases, its settings, and every entry. It reads each file once, with bounded memory.
     *
     * <p>It checks the users and roles only if {@code rdb-pd} is on the class path. A restore also
     * has the cluster check them.
     *
     * @throws io.flaredb.client.CorruptionException if a file is missing, truncated or corrupt, its
     *     contents are invalid, or a base is missing or has been replaced. The message names the
     *     file, the key space or the location.
     * @throws io.flaredb.client.RequestRejectedException if the backup has an etcd key space, and
     *     {@code rdb-etcd} is not on the class path. The {@code flaredb} command has both modules.
     */
    public static BackupInfo verify(BackupStorage storage, BackupProgress progress) {
        return BackupChain.verify(storage, progress).newest().describe();
    }
}
