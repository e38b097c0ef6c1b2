package io.flaredb.cli.bench;

import io.flaredb.cli.output.UsageException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;

/** Validates the output files of a benchmark before it starts, so that a long run is not wasted. */
final class BenchOutputFiles {
    private BenchOutputFiles() {}

    /**
     * Checks that a file can be written.
     *
     * @param file null if the option was not given
     * @throws UsageException if it cannot be written
     */
    static void check(String option, @Nullable Path file) {
        if (file == null) {
            return;
        }
        Path directory = file.toAbsolutePath().getParent();
        if (Files.isDirectory(file)) {
            throw cannotWrite(option, file, "it is a directory");
        }
        if (directory == null || !Files.isDirectory(directory)) {
            throw cannotWrite(option, file, "no such directory: " + directory);
        }
        if (!Files.isWritable(Files.exists(file) ? file : directory)) {
            throw cannotWrite(option, file, "permission denied");
        }
    }

    private static UsageException cannotWrite(String option, Path file, String reason) {
        return new UsageException("%s: cannot write %s: %s".formatted(option, file, reason));
    }
}
