package io.flaredb.junit;

import com.google.common.io.MoreFiles;
import com.google.common.io.RecursiveDeleteOption;
import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;

/** An embedded store in a temporary directory, which is deleted when the store is closed. */
record TemporaryStore(FlareDb db, Path directory) implements AutoCloseable {
    /** Longer than the client's default, so that a busy build machine does not fail a test. */
    private static final Duration TIMEOUT = Duration.ofSeconds(30);

    static TemporaryStore open() {
        Path directory;
        try {
            directory = Files.createTempDirectory("flaredb-junit-");
        } catch (IOException e) {
            throw new UncheckedIOException("cannot create a data directory in java.io.tmpdir", e);
        }
        try {
            FlareDbOptions options = FlareDbOptions.defaults().withTimeout(TIMEOUT);
            return new TemporaryStore(FlareDb.openEmbedded(directory, options), directory);
        } catch (RuntimeException | Error failure) {
            try {
                delete(directory);
            } catch (IOException e) {
                failure.addSuppressed(e);
            }
            throw failure;
        }
    }

    @Override
    public void close() throws IOException {
        try {
            db.close();
        } finally {
            delete(directory);
        }
    }

    private static void delete(Path directory) throws IOException {
        // Only its owner can access the directory, and macOS has no SecureDirectoryStream.
        MoreFiles.deleteRecursively(directory, RecursiveDeleteOption.ALLOW_INSECURE);
    }
}
