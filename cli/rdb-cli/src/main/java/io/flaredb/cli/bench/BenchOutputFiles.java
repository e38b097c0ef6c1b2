package io.flaredb.cli.bench;

import java.nio.file.Files;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.ParameterException;

/** Validates the output files of a benchmark before it starts, so that a long run is not wasted. */
final class BenchOutputFiles {
    private BenchOutputFiles() {}

    /**
     * Checks that a file can be written.
     *
     * @param file null if the option was not given
     * @throws ParameterException if it cannot be written
     */
    static void check(CommandSpec spec, String option, @Nullable Path file) {
        if (file == null) {
            return;
        }
        Path directory = file.toAbsolutePath().getParent();
        if (Files.isDirectory(file)) {
            throw cannotWrite(spec, option, file, "it is a directory");
        }
        if (directory == null || !Files.isDirectory(directory)) {
            throw cannotWrite(spec, option, file, "no such directory: " + directory);
        }
        if (!Files.isWritable(Files.exists(file) ? file : directory)) {
            throw cannotWrite(spec, option, file, "permission denied");
        }
    }

    /** Returns whether two paths are equal after normalization. */
    static boolean same(Path one, Path other) {
        return one.toAbsolutePath().normalize().equals(other.toAbsolutePath().normalize());
    }

    private static ParameterException cannotWrite(
            CommandSpec spec, String option, Path file, String reason) {
        return new ParameterException(
                spec.commandLine(), "%s: cannot write %s: %s".formatted(option, file, reason));
    }
}
