package io.flaredb.cli.backup;

import io.flaredb.cli.command.ClientOptions;
import io.flaredb.cli.output.CommandException;
import io.flaredb.cli.output.ExitCode;
import io.flaredb.cli.output.ProgressBar;
import io.flaredb.cli.output.StageProgressBar;
import io.flaredb.client.backup.BackupProgress;
import io.flaredb.client.backup.BackupStorage;
import io.flaredb.encryption.BackupKey;
import io.flaredb.encryption.EncryptedBackupStorage;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.function.BiFunction;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/** The option that encrypts and decrypts backups. */
final class BackupKeyOption {
    @Option(
            names = "--key-file",
            paramLabel = "FILE",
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

    /** Like {@link #use}, with progress bars. Reports an I/O error as the command's failure. */
    <T> T useWithProgress(
            BackupLocation location,
            ClientOptions options,
            BiFunction<BackupStorage, BackupProgress, T> operation) {
        try (StageProgressBar bars = new StageProgressBar(options.environment())) {
            BackupProgress progress = bars.isOnTerminal() ? drawnBy(bars) : BackupProgress.NONE;
            return use(location, storage -> operation.apply(storage, progress));
        } catch (UncheckedIOException e) {
            throw new CommandException(ExitCode.FAILED, String.valueOf(e.getMessage()));
        }
    }

    private static BackupProgress drawnBy(StageProgressBar bars) {
        return (stage, done, total) -> {
            switch (stage) {
                case VERIFY ->
                        bars.update("verifying the files", ProgressBar::ofBytes, done, total);
                case COPY -> bars.update("copying the keys", ProgressBar::ofKeys, done, total);
                case LOAD -> bars.update("loading the keys", ProgressBar::ofBytes, done, total);
            }
        };
    }

    private List<BackupKey> keys() {
        if (keys == null) {
            keys = files.stream().map(BackupKey::read).toList();
        }
        return keys;
    }
}
