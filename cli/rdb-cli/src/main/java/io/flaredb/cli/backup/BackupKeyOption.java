package io.flaredb.cli.backup;

import io.flaredb.cli.command.Converters;
import io.flaredb.client.backup.BackupStorage;
import io.flaredb.encryption.BackupKey;
import io.flaredb.encryption.EncryptedBackupStorage;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/** The option that encrypts and decrypts backups. */
final class BackupKeyOption {
    @Option(
            names = "--key-file",
            paramLabel = "FILE",
            converter = Converters.FilePath.class,
            description =
                    "Encrypt or decrypt with the key in this file, from 'openssl rand -hex 32'. Repeat it for bases with other keys; the first key encrypts. Default: no encryption.")
    private List<Path> files = new ArrayList<>();

    private @Nullable List<BackupKey> keys; // cached, because a key may come from a pipe

    /** Opens a location for the duration of an operation, with the keys if there are any. */
    <T> T use(BackupLocation location, Function<BackupStorage, T> operation) {
        if (files.isEmpty()) {
            return location.use(operation);
        }
        List<BackupKey> given = keys();
        return location.use(storage -> operation.apply(EncryptedBackupStorage.of(storage, given)));
    }

    private List<BackupKey> keys() {
        if (keys == null) {
            keys = files.stream().map(BackupKey::read).toList();
        }
        return keys;
    }
}
