package io.flaredb.it.fault;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.SortedSet;
import java.util.TreeSet;
import java.util.random.RandomGenerator;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/** Simulates on-disk corruption by changing random bytes in one kind of database file. */
public enum FileCorruption {
    /** The Raft log's WAL and SST files. */
    RAFT_LOG(".*/raft/\\d+\\.(log|sst)"),
    /** The data instance's WAL, which holds region metadata that is not yet flushed. */
    WAL("(?!.*/raft/).*/\\d+\\.log"),
    /** The data instance's SST files. */
    SST("(?!.*/raft/).*/\\d+\\.sst"),
    /** The manifest of either RocksDB instance, which lists the SST and WAL files. */
    MANIFEST(".*/MANIFEST-\\d+");

    private static final int MAX_FLIPS = 4;

    /** The corrupted file and the offsets of the changed bytes. */
    public record Flip(Path file, SortedSet<Integer> offsets, int fileBytes) {
        @Override
        public String toString() {
            return "bytes %s of %d in %s".formatted(offsets, fileBytes, file.getFileName());
        }
    }

    private final Pattern path;

    FileCorruption(String path) {
        this.path = Pattern.compile(path);
    }

    /**
     * Changes one to four bytes in a randomly chosen file of this kind under {@code directory}.
     * Only non-zero bytes are changed, to avoid padding. No process may have the file open.
     *
     * @return the changed bytes, or empty if there is no such file or the chosen file has no data
     */
    public Optional<Flip> flip(Path directory, RandomGenerator random) {
        try {
            List<Path> files = files(directory);
            if (files.isEmpty()) {
                return Optional.empty();
            }
            Path file = files.get(random.nextInt(files.size()));
            byte[] bytes = Files.readAllBytes(file);
            int[] data = dataOffsets(bytes);
            if (data.length == 0) {
                return Optional.empty();
            }
            TreeSet<Integer> offsets = new TreeSet<>();
            for (int i = 1 + random.nextInt(MAX_FLIPS); i > 0; i--) {
                offsets.add(data[random.nextInt(data.length)]);
            }
            offsets.forEach(offset -> bytes[offset] ^= (byte) (1 + random.nextInt(255)));
            Files.write(file, bytes);
            return Optional.of(new Flip(file, offsets, bytes.length));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private List<Path> files(Path directory) throws IOException {
        try (Stream<Path> tree = Files.walk(directory)) {
            return tree.filter(file -> file.toFile().isFile() && file.toFile().length() > 0)
                    .filter(file -> path.matcher(file.toString()).matches())
                    .sorted()
                    .toList();
        }
    }

    private static int[] dataOffsets(byte[] bytes) {
        return IntStream.range(0, bytes.length).filter(offset -> bytes[offset] != 0).toArray();
    }
}
