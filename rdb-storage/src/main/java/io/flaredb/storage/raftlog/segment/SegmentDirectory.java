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
 * The files of the {@link SegmentedLog}: {@code 0000000017.log} is segment 17, {@code
 * 0000000009.spare} one that was no longer needed. Spare files are used again, so that a log that
 * keeps its length needs no new blocks.
 *
 * <p>A file has its new name durably before it is written to, so whatever names a crash brings
 * back, what is in a file fits its name. Belongs to who holds the log's lock.
 */
final class SegmentDirectory {
    private static final String IN_USE = ".log";
    private static final String SPARE = ".spare";
    private static final int MOST_SPARES = 4;

    private final Path path;
    private final int segmentBytes;
    private final Deque<Path> spares = new ArrayDeque<>();

    /**
     * @param segmentBytes what a file is long; one that is shorter is not kept
     */
    SegmentDirectory(Path path, int segmentBytes) throws IOException {
        this.path = path;
        this.segmentBytes = segmentBytes;
        for (Path spare : files(path, "*" + SPARE)) {
            keepOrDelete(spare);
        }
    }

    /** Makes the folder, or deletes what is in it. */
    static void empty(Path path) throws IOException {
        Files.createDirectories(path);
        for (Path file : files(path, "*")) {
            Files.delete(file);
        }
    }

    /** Numbers of the segments there are, ascending. */
    List<Integer> numbers() throws IOException {
        List<Integer> numbers = new ArrayList<>();
        for (Path file : files(path, "*" + IN_USE)) {
            String name = file.getFileName().toString();
            numbers.add(Integer.parseInt(name.substring(0, name.length() - IN_USE.length())));
        }
        numbers.sort(null);
        return numbers;
    }

    Path file(int number) {
        return file(number, IN_USE);
    }

    /** The same name whatever digits the program's language has. */
    private Path file(int number, String kind) {
        return path.resolve(String.format(Locale.ROOT, "%010d", number) + kind);
    }

    /** A file for a new segment. What is in it is not to be heeded. */
    LogSegment begin(int number) throws IOException {
        Path file = file(number);
        Path spare = spares.poll();
        if (spare != null) {
            Files.move(spare, file, StandardCopyOption.ATOMIC_MOVE);
        }
        UninterruptibleFile opened = UninterruptibleFile.open(file);
        sync(path);
        return new LogSegment(number, opened, segmentBytes, Files.size(file), 0);
    }

    /**
     * A segment that is there.
     *
     * @param end where its records end
     */
    LogSegment open(int number, int end) throws IOException {
        Path file = file(number);
        return new LogSegment(
                number, UninterruptibleFile.open(file), segmentBytes, Files.size(file), end);
    }

    /** Takes back the file of a segment that nobody needs. */
    void retire(LogSegment segment) throws IOException {
        segment.file().close();
        Path spare = file(segment.number(), SPARE);
        Files.move(file(segment.number()), spare, StandardCopyOption.ATOMIC_MOVE);
        keepOrDelete(spare);
    }

    /** Whether a write can only have failed since there is no space. */
    boolean isFull() {
        return path.toFile().getUsableSpace() < LogSegment.STEP_BYTES;
    }

    Path path() {
        return path;
    }

    private void keepOrDelete(Path spare) throws IOException {
        if (spares.size() < MOST_SPARES && Files.size(spare) == segmentBytes) {
            spares.add(spare);
        } else {
            Files.delete(spare);
        }
    }

    private static List<Path> files(Path path, String glob) throws IOException {
        List<Path> files = new ArrayList<>();
        try (DirectoryStream<Path> found = Files.newDirectoryStream(path, glob)) {
            found.forEach(files::add);
        }
        return files;
    }

    /** Makes names in a folder durable. */
    static void sync(Path folder) throws IOException {
        try (UninterruptibleFile names = UninterruptibleFile.openReadOnly(folder)) {
            names.sync();
        }
    }
}
