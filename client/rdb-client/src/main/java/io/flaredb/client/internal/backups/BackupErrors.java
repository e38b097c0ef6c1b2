package io.flaredb.client.internal.backups;

import io.flaredb.client.CorruptionException;
import io.flaredb.client.RequestRejectedException;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.FileSystemException;
import java.nio.file.NoSuchFileException;

/** Creates the exceptions that name a file of a backup. */
final class BackupErrors {
    private BackupErrors() {}

    static CorruptionException corrupt(String file, String reason) {
        return new CorruptionException("backup file %s is corrupt: %s".formatted(file, reason));
    }

    static RequestRejectedException newer(String file, String reason) {
        return new RequestRejectedException(
                "backup file %s is from a newer release of FlareDB: %s; use that release or a later one"
                        .formatted(file, reason));
    }

    static RuntimeException cannotRead(String file, IOException cause) {
        return cause instanceof NoSuchFileException
                ? new CorruptionException("backup file %s is missing".formatted(file), cause)
                : failed("read", file, cause);
    }

    static UncheckedIOException failed(String action, String file, IOException cause) {
        String reason =
                cause instanceof FileSystemException failure
                        ? failure.getReason()
                        : cause.getMessage();
        if (cause instanceof java.nio.file.AccessDeniedException) {
            reason = "permission denied";
        } else if (cause instanceof NoSuchFileException) {
            reason = "no such file or directory";
        } else if (reason == null) {
            reason = cause.toString();
        }
        return new UncheckedIOException("cannot %s %s: %s".formatted(action, file, reason), cause);
    }
}
