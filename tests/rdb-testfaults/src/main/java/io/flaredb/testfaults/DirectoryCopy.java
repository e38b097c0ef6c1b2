package io.flaredb.testfaults;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Stream;

/** Copies an open data directory, which yields the files that killing the process would leave. */
public final class DirectoryCopy {
    private DirectoryCopy() {}

    /** Replaces {@code to} with a copy of {@code from}. Retries if files change during the copy. */
    public static void make(Path from, Path to) {
        try {
            Map<Path, Long> before;
            do {
                delete(to);
                before = sizes(from);
                for (Path file : before.keySet()) {
                    copyIfExists(file, to.resolve(from.relativize(file)));
                }
            } while (!sizes(from).equals(before));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static void copyIfExists(Path from, Path to) throws IOException {
        try {
            Files.copy(from, to);
        } catch (NoSuchFileException e) {
            // The file was deleted concurrently. The caller sees different sizes and retries.
        }
    }

    private static Map<Path, Long> sizes(Path directory) throws IOException {
        Map<Path, Long> sizes = new TreeMap<>(); // sorts parents before their children
        try (Stream<Path> files = Files.walk(directory)) {
            for (Path file : files.toList()) {
                sizes.put(file, Files.isRegularFile(file) ? Files.size(file) : 0);
            }
        } catch (UncheckedIOException | NoSuchFileException e) {
            return sizes(directory); // a file was deleted during the walk
        }
        return sizes;
    }

    public static void delete(Path directory) {
        if (!Files.exists(directory)) {
            return;
        }
        try (Stream<Path> files = Files.walk(directory)) {
            for (Path file : files.sorted(Comparator.reverseOrder()).toList()) {
                Files.delete(file);
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
