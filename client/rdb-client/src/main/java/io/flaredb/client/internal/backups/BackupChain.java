package io.flaredb.client.internal.backups;

import io.flaredb.client.CorruptionException;
import io.flaredb.client.backup.BackupProgress;
import io.flaredb.client.backup.BackupStorage;
import java.io.IOException;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;

/**
 * A backup and all of its bases.
 *
 * @param backups the full backup first
 * @param converter must be applied to the entries that are restored
 */
public record BackupChain(List<StoredBackup> backups, ChainConverter converter) {
    /** A reader holds one open file and one entry per backup. */
    static final int MAX_LENGTH = 100;

    BackupChain(List<StoredBackup> backups) {
        this(backups, ChainConverter.NONE);
    }

    /** Opens a chain, and applies all checks of {@link ChainVerifier}. */
    public static BackupChain verify(BackupStorage storage, BackupProgress progress) {
        return ChainVerifier.verify(open(storage), progress);
    }

    /** Finds the bases of a backup. It reads no data file. */
    static BackupChain open(BackupStorage storage) {
        Deque<StoredBackup> backups = new ArrayDeque<>(List.of(StoredBackup.open(storage)));
        while (backups.getFirst().base().isPresent()) {
            if (backups.size() == MAX_LENGTH) {
                throw BackupErrors.corrupt(
                        backups.getLast().manifestFile(),
                        "its chain has more than " + MAX_LENGTH + " backups");
            }
            backups.addFirst(openBase(backups.getFirst()));
        }
        return new BackupChain(List.copyOf(backups));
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

    public StoredBackup newest() {
        return backups.get(backups.size() - 1);
    }
}
