package io.flaredb.client.internal.backups;

import io.flaredb.client.CorruptionException;
import io.flaredb.client.backup.BackupProgress;
import io.flaredb.client.backup.BackupStorage;
import java.io.IOException;
import java.io.InputStream;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.zip.CRC32C;

/**
 * A backup and all of its bases.
 *
 * @param backups the full backup first
 */
public record BackupChain(List<StoredBackup> backups) {
    /** A reader holds one open file and one entry per backup. */
    static final int MAX_LENGTH = 100;

    private static final int BUFFER_BYTES = 1 << 20;

    /** Finds the bases of a backup, and verifies the checksum of every file. */
    public static BackupChain verify(BackupStorage storage, BackupProgress progress) {
        Deque<StoredBackup> backups = new ArrayDeque<>(List.of(StoredBackup.open(storage)));
        while (backups.getFirst().base().isPresent()) {
            if (backups.size() == MAX_LENGTH) {
                throw BackupErrors.corrupt(
                        backups.getLast().manifestFile(),
                        "its chain has more than " + MAX_LENGTH + " backups");
            }
            backups.addFirst(openBase(backups.getFirst()));
        }
        BackupChain chain = new BackupChain(List.copyOf(backups));
        chain.verifyFiles(progress);
        return chain;
    }

    private static StoredBackup openBase(StoredBackup backup) {
        BackupStorage storage = backup.base().orElseThrow();
        long id = backup.manifest().getBaseId();
        String needs =
                "backup %s needs its base %s in %s"
                        .formatted(
                                backup.storage().location(),
                                StoredBackup.formatId(id),
                                storage.location());
        try {
            if (StoredBackup.isEmpty(storage)) {
                throw new CorruptionException(
                        needs + ", which does not exist or is empty; move the base there");
            }
        } catch (IOException e) {
            throw BackupErrors.failed("read", storage.location(), e);
        }
        StoredBackup base = StoredBackup.open(storage);
        if (base.manifest().getId() != id) {
            throw new CorruptionException(
                    needs
                            + ", which contains the backup "
                            + StoredBackup.formatId(base.manifest().getId())
                            + " instead");
        }
        return base;
    }

    private void verifyFiles(BackupProgress progress) {
        long total = backups.stream().mapToLong(StoredBackup::storedBytes).sum();
        long done = 0;
        byte[] buffer = new byte[BUFFER_BYTES];
        for (StoredBackup backup : backups) {
            for (int i = 0; i < backup.manifest().getFilesCount(); i++) {
                CRC32C crc = new CRC32C();
                try (InputStream in = backup.readDataFile(i)) {
                    for (int size = in.read(buffer); size >= 0; size = in.read(buffer)) {
                        crc.update(buffer, 0, size);
                        done += size;
                        progress.onProgress(BackupProgress.Stage.VERIFY, done, total);
                    }
                } catch (IOException e) {
                    throw BackupErrors.cannotRead(backup.dataFile(i), e);
                }
                backup.checkChecksum(i, crc);
            }
        }
    }

    public StoredBackup newest() {
        return backups.get(backups.size() - 1);
    }
}
