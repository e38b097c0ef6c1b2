package io.flaredb.storage.raftlog.segment;

import io.flaredb.storage.datadir.UninterruptibleFile;
import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.Locale;

/**
 * Manages the files of a {@link SegmentedLog}. {@code 0000000017.log} is segment 17, and {@code
 * 0000000009.spare} is a retired segment. Retired files are recycled, so a log of constant size
 * allocates no new blocks.
 *
 * <p>A rename is made durable before the file is written, so a file's content matches its name
 * after any crash. Callers must hold the log's lock.
 */
final class SegmentDirectory {
    private static final String ACTIVE_SUFFIX = ".log";
    private static final String RETIRED_SUFFIX = ".spare";
    private static final int MAX_RECYCLED_FILES = 4;

    private final Path path;
    private final int segmentBytes;
    private final Deque<Path> recycled = new ArrayDeque<>();

    /**
     * Opens the directory and collects its recyclable files.
     *
     * @param segmentBytes the segment size; files of another size are not recycled
     */
    SegmentDirectory(Path path, int segmentBytes) throws IOException {
        this.path = path;
        this.segmentBytes = segmentBytes;
        for (Path retired : files(path, "*" + RETIRED_SUFFIX)) {
            recycleOrDelete(retired);
        }
    }

    /** Creates the directory, or deletes all files in it. */
    static void createOrClear(Path path) throws IOException {
        Files.createDirectories(path);
        for (Path file : files(path, "*")) {
            Files.delete(file);
        }
    }

    /** Returns the numbers of the existing segments in ascending order. */
    List<Integer> numbers() throws IOException {
        List<Integer> numbers = new ArrayList<>();
        for (Path file : files(path, "*" + ACTIVE_SUFFIX)) {
            String name = file.getFileName().toString();
            try {
                numbers.add(
                        Integer.parseInt(
                                name.substring(0, name.length() - ACTIVE_SUFFIX.length())));
            } catch (NumberFormatException e) {
                throw new IOException(
                        name + " is not a segment of the Raft log; move it elsewhere", e);
            }
        }
        numbers.sort(null);
        return numbers;
    }

    Path file(int number) {
        return file(number, ACTIVE_SUFFIX);
    }

    /** Returns the path of a file. The name does not depend on the default locale. */
    private Path file(int number, String suffix) {
        return path.resolve(String.format(Locale.ROOT, "%010d", number) + suffix);
    }

    /** Creates a segment, recycling a retired file if possible. The file may contain stale data. */
    LogSegment create(int number) throws IOException {
        Path file = file(number);
        Path retired = recycled.poll();
        if (retired != null) {
            Files.move(retired, file, StandardCopyOption.ATOMIC_MOVE);
        }
        UninterruptibleFile opened = UninterruptibleFile.open(file);
        sync(path);
        return new LogSegment(number, opened, segmentBytes, Files.size(file), 0);
    }

    /**
     * Opens an existing segment.
     *
     * @param end the offset after its last record
     */
    LogSegment open(int number, int end) throws IOException {
        Path file = file(number);
        return new LogSegment(
                number, UninterruptibleFile.open(file), segmentBytes, Files.size(file), end);
    }

    /** Closes a segment that has no live entries and recycles or deletes its file. */
    void retire(LogSegment segment) throws IOException {
        segment.file().close();
        Path retired = file(segment.number(), RETIRED_SUFFIX);
        Files.move(file(segment.number()), retired, StandardCopyOption.ATOMIC_MOVE);
        recycleOrDelete(retired);
    }

    /** Returns whether the disk is so full that a write failure is attributed to lack of space. */
    boolean isFull() {
        return path.toFile().getUsableSpace() < LogSegment.STEP_BYTES;
    }

    Path path() {
        return path;
    }

    private void recycleOrDelete(Path retired) throws IOException {
        if (recycled.size() < MAX_RECYCLED_FILES && Files.size(retired) == segmentBytes) {
            recycled.add(retired);
        } else {
            Files.delete(retired);
        }
    }

    private static List<Path> files(Path path, String glob) throws IOException {
        List<Path> files = new ArrayList<>();
        try (DirectoryStream<Path> found = Files.newDirectoryStream(path, glob)) {
            found.forEach(files::add);
        }
        return files;
    }

    /** Makes the entries of a directory durable. */
    static void sync(Path directory) throws IOException {
        try (UninterruptibleFile names = UninterruptibleFile.openReadOnly(directory)) {
            names.sync();
        }
    }
}
