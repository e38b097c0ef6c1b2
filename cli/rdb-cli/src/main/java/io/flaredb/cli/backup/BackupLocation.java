package io.flaredb.cli.backup;

import io.flaredb.cli.command.Converters;
import io.flaredb.client.backup.BackupStorage;
import io.flaredb.s3.S3BackupStorage;
import java.nio.file.Path;
import java.util.function.Function;
import picocli.CommandLine.ITypeConverter;
import picocli.CommandLine.TypeConversionException;

/** An argument that names a backup. Only the use of a URL loads the AWS SDK. */
sealed interface BackupLocation {
    /** Opens the storage for the duration of an operation. */
    <T> T use(Function<BackupStorage, T> operation);

    record Directory(Path path) implements BackupLocation {
        @Override
        public <T> T use(Function<BackupStorage, T> operation) {
            return operation.apply(BackupStorage.directory(path));
        }
    }

    record S3(String url) implements BackupLocation {
        @Override
        public <T> T use(Function<BackupStorage, T> operation) {
            try (S3BackupStorage storage = S3BackupStorage.open(url)) {
                return operation.apply(storage);
            }
        }
    }

    /** Rejects other URLs, which would silently name a local directory. */
    final class Converter implements ITypeConverter<BackupLocation> {
        @Override
        public BackupLocation convert(String text) {
            if (text.startsWith("s3://")) {
                return new S3(text);
            }
            if (text.matches("(?is)s3:.*|[a-z][a-z0-9+.-]+://.*")) {
                throw new TypeConversionException(
                        "'%s' is neither a directory nor s3://BUCKET/PREFIX".formatted(text));
            }
            return new Directory(Converters.path(text));
        }
    }
}
