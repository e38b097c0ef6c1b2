package io.flaredb.it.process;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.Comparator;
import java.util.List;
import java.util.stream.Stream;

/** Copies and restores directory trees, as an operator does with backups of a data directory. */
public final class DirectoryTree {
    private DirectoryTree() {}

    /** Copies a directory recursively. The target must not exist. */
    public static void copy(Path from, Path to) {
        for (Path file : tree(from)) {
            try {
                Files.copy(
                        file,
                        to.resolve(from.relativize(file).toString()),
                        StandardCopyOption.COPY_ATTRIBUTES);
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        }
    }

    /** Replaces {@code directory} with the contents of {@code copy}. */
    public static void restore(Path copy, Path directory) {
        delete(directory);
        copy(copy, directory);
    }

    private static void delete(Path directory) {
        for (Path file : tree(directory).reversed()) {
            file.toFile().delete();
        }
    }

    /** Lists a directory recursively, including itself. Each directory precedes its contents. */
    public static List<Path> tree(Path directory) {
        try (Stream<Path> tree = Files.walk(directory)) {
            return tree.sorted(Comparator.naturalOrder()).toList();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
