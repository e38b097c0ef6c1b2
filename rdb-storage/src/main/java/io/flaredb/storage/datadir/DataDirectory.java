package io.flaredb.storage.datadir;

import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.DataDirectoryInUseException;
import io.flaredb.storage.DataDirectoryUnusableException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.channels.FileLock;
import java.nio.channels.OverlappingFileLockException;
import java.nio.charset.StandardCharsets;
import java.nio.file.AccessDeniedException;
import java.nio.file.DirectoryStream;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.NotDirectoryException;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * A folder held for one storage engine, from before RocksDB is opened until after it is closed.
 *
 * <p>The file {@value #CLAIM} says that the folder is FlareDB's, and a lock on it that someone has
 * it open. RocksDB's own lock would do for the second, but tells "taken" apart from other failures
 * only by its text, and is free for a moment whenever the engine reopens the database.
 */
public final class DataDirectory implements AutoCloseable {
    static final String CLAIM = "FLAREDB";

    /** Says who has the folder open: something else each time. */
    private static final String OPENED = "OPENED";

    /** Where RocksDB looks first; without it, it takes a folder for empty. */
    private static final String ROOT_FILE = "CURRENT";

    /** Table files on their way in or out. */
    private static final String STAGING = "staging";

    private static final byte[] CLAIM_TEXT =
            "A FlareDB data folder. Don't change anything in it.\n"
                    .getBytes(StandardCharsets.UTF_8);

    /**
     * The folders this process holds. A file lock is the process's, not the engine's: a second
     * attempt must be refused before it opens the file, since closing it would drop the lock.
     */
    private static final Set<Path> HELD_HERE = ConcurrentHashMap.newKeySet();

    private final Path path;
    private final FileChannel claim;
    private volatile @Nullable String opened; // what is in that file; null: nothing of ours

    private DataDirectory(Path path, FileChannel claim) {
        this.path = path;
        this.claim = claim;
    }

    /** To be called once it is sure that nobody else has it open. */
    public void markOpened() {
        String who = UUID.randomUUID().toString();
        try {
            Files.writeString(path.resolve(OPENED), who);
            opened = who;
        } catch (IOException e) {
            // The disk is full, most likely: then nothing is checked.
        }
    }

    /**
     * Takes the folder, creating it if it is absent.
     *
     * @throws DataDirectoryInUseException if it is taken
     * @throws DataDirectoryUnusableException if it is no directory, not accessible, or holds
     *     something that is not FlareDB's
     */
    public static DataDirectory hold(Path folder) {
        Path path = directory(folder);
        if (!HELD_HERE.add(path)) {
            throw inUseHere(path, null);
        }
        FileChannel claim = null;
        try {
            if (!DataDirectoryChecks.isOne(path)) {
                refuseForeignFiles(path);
            }
            claim =
                    FileChannel.open(
                            path.resolve(CLAIM),
                            StandardOpenOption.CREATE,
                            StandardOpenOption.READ,
                            StandardOpenOption.WRITE);
            FileLock lock = claim.tryLock();
            if (lock == null) {
                throw new DataDirectoryInUseException(
                        "data folder " + path + " is in use by another process", null);
            }
            if (claim.size() < CLAIM_TEXT.length) {
                claim.write(ByteBuffer.wrap(CLAIM_TEXT), 0);
                claim.force(true);
            }
            return new DataDirectory(path, claim);
        } catch (IOException e) {
            release(path, claim);
            throw unusable(path, e);
        } catch (OverlappingFileLockException e) { // by classes of another loader
            // Closing the file lets go of their lock as far as other processes see. RocksDB's own
            // still keeps those out, and the JVM remembers theirs.
            release(path, claim);
            throw inUseHere(path, e);
        } catch (RuntimeException e) {
            release(path, claim);
            throw e;
        }
    }

    public Path path() {
        return path;
    }

    /**
     * Makes sure that no other folder has come to this one's path, by a disk that was mounted there
     * or by a rename: RocksDB, which knows files by their paths, would delete the tables in it.
     *
     * @throws DataCorruptionException if one has
     */
    public void checkIsHere() {
        String expected = opened;
        if (expected == null || !Files.isDirectory(path)) {
            return;
        }
        String found;
        try {
            found = Files.readString(path.resolve(OPENED));
        } catch (NoSuchFileException e) {
            found = "";
        } catch (IOException e) {
            return; // it cannot be told
        }
        if (!found.equals(expected)) {
            throw new DataCorruptionException(
                    "data folder "
                            + path
                            + " is another one than when it was opened: a disk was mounted there"
                            + " since, or it was renamed",
                    null);
        }
    }

    /**
     * Whether RocksDB has been here.
     *
     * @throws DataCorruptionException if it has, and its root file is gone: RocksDB would take the
     *     folder for empty and delete what it finds
     */
    public boolean hasDatabase() {
        if (Files.exists(path.resolve(ROOT_FILE))) {
            return true;
        }
        for (Path file : files("*.{sst,log}")) {
            throw new DataCorruptionException(
                    "data folder " + path + " holds " + file.getFileName() + " but no " + ROOT_FILE,
                    null);
        }
        return false;
    }

    /**
     * Looks for damage that RocksDB would take for the end of what was written.
     *
     * @throws DataCorruptionException if there is any
     */
    public void checkLogs() {
        for (Path log : files("{MANIFEST-*,*.log}")) {
            try {
                WalVerifier.check(log);
            } catch (IOException e) {
                throw unusable(path, e);
            }
        }
    }

    /** An empty folder in this one, on the same disk; what was in it is deleted. */
    public Path staging(String name) {
        Path staging = path.resolve(STAGING).resolve(name);
        try {
            if (Files.exists(staging)) {
                for (Path file : files(staging, "*")) {
                    Files.delete(file);
                }
            }
            return Files.createDirectories(staging);
        } catch (IOException e) {
            throw unusable(staging, e);
        }
    }

    /** Deletes all staging folders, which a crash may have left. */
    public void deleteStaging() {
        Path staging = path.resolve(STAGING);
        if (!Files.exists(staging)) {
            return;
        }
        try (Stream<Path> left = Files.walk(staging)) {
            for (Path file : left.sorted(Comparator.reverseOrder()).toList()) {
                Files.delete(file); // a folder after what is in it
            }
        } catch (IOException e) {
            throw unusable(staging, e);
        }
    }

    /** Bytes this process can still write to the folder's disk. */
    public long freeBytes() {
        return path.toFile().getUsableSpace();
    }

    /** Size of the folder's disk. */
    public long diskBytes() {
        return path.toFile().getTotalSpace();
    }

    /** Bytes in write-ahead logs. */
    public long logBytes() {
        long bytes = 0;
        for (Path log : files("*.log")) {
            bytes += log.toFile().length();
        }
        return bytes;
    }

    /** Closing again does nothing: by then the folder may be someone else's. */
    @Override
    public void close() {
        if (claim.isOpen()) {
            release(path, claim);
        }
    }

    private List<Path> files(String glob) {
        return files(path, glob);
    }

    private static List<Path> files(Path path, String glob) {
        List<Path> files = new ArrayList<>();
        try (DirectoryStream<Path> found = Files.newDirectoryStream(path, glob)) {
            found.forEach(files::add);
        } catch (IOException e) {
            throw unusable(path, e);
        }
        return files;
    }

    private static Path directory(Path folder) {
        refuseNameThatRocksGarbles(folder.toAbsolutePath()); // before it is made
        try {
            Path path = Files.createDirectories(folder).toRealPath();
            if (!Files.isDirectory(path)) {
                throw new NotDirectoryException(path.toString());
            }
            refuseNameThatRocksGarbles(path);
            return path;
        } catch (FileAlreadyExistsException | NotDirectoryException e) {
            throw new DataDirectoryUnusableException(
                    "data folder " + folder + " is not a directory", e);
        } catch (IOException e) {
            throw unusable(folder, e);
        }
    }

    /**
     * RocksDB is handed names in Java's own form of UTF-8, which has other bytes for characters
     * beyond U+FFFF: it would work in another folder than we do, and not find it the next time.
     */
    private static void refuseNameThatRocksGarbles(Path path) {
        if (path.toString().chars().anyMatch(each -> Character.isSurrogate((char) each))) {
            throw new DataDirectoryUnusableException(
                    "data folder "
                            + path
                            + " cannot be used: RocksDB finds no folder with an emoji, or another"
                            + " character beyond U+FFFF, in its path",
                    null);
        }
    }

    private static void refuseForeignFiles(Path path) {
        if (Files.exists(path.resolve(ROOT_FILE))) {
            StoredFamilies.list(path); // names one that is foreign, which says more than a file
        }
        DataDirectoryChecks.refuseForeignFiles(path);
    }

    private static DataDirectoryInUseException inUseHere(Path path, @Nullable Throwable cause) {
        return new DataDirectoryInUseException(
                "data folder " + path + " is in use by this process", cause);
    }

    private static void release(Path path, @Nullable FileChannel claim) {
        try {
            if (claim != null) {
                claim.close();
            }
        } catch (IOException e) {
            throw unusable(path, e);
        } finally {
            HELD_HERE.remove(path);
        }
    }

    public static DataDirectoryUnusableException unusable(Path path, IOException e) {
        return new DataDirectoryUnusableException(
                "data folder " + path + " cannot be used: " + reason(e), e);
    }

    private static String reason(IOException e) {
        return switch (e) {
            case AccessDeniedException denied -> denied.getFile() + ": permission denied";
            case NoSuchFileException absent -> absent.getFile() + ": no such file or folder";
            case FileSystemException failed when failed.getReason() != null ->
                    failed.getFile() + ": " + failed.getReason();
            default -> e.toString();
        };
    }
}
