package io.flaredb.storage.datadir;

import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.DataDirectoryInUseException;
import io.flaredb.storage.DataDirectoryUnusableException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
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
 * A data directory that one storage engine has locked, from before it opens RocksDB until after it
 * has closed it.
 *
 * <p>The file {@value #MARKER} identifies a FlareDB data directory, and a lock on that file shows
 * that the directory is in use. RocksDB's own lock is not sufficient: only the message text
 * distinguishes a lock conflict from other errors, and the lock is briefly released whenever the
 * engine reopens the database.
 *
 * <p>Thread-safe.
 */
public final class DataDirectory implements AutoCloseable {
    /** The name of the marker and lock file. */
    public static final String MARKER = "FLAREDB";

    /** The subdirectory in which a server writes its audit log by default. */
    public static final String AUDIT = "audit";

    /** Contains a random token that changes each time the directory is opened. */
    private static final String TOKEN_FILE = "OPENED";

    /** Holds the SST files of snapshots that are being sent or received. */
    private static final String STAGING = "staging";

    /** Holds the SST files of replicas that differed from the majority. */
    private static final String QUARANTINE = "quarantine";

    private static final byte[] MARKER_TEXT =
            "This is a FlareDB data directory. Do not modify its contents.\n"
                    .getBytes(StandardCharsets.UTF_8);

    /** The files that a new file system or an interrupted first start may leave. */
    private static final Set<String> EXPECTED_FILES = Set.of("lost+found", MARKER, AUDIT);

    /**
     * The directories that this process has locked. A file lock belongs to the process, and closing
     * any channel to the file releases it. A second attempt must therefore be rejected before it
     * opens the file.
     */
    private static final Set<Path> LOCKED = ConcurrentHashMap.newKeySet();

    private final Path path;
    private final FileChannel marker;
    private final ReserveFile reserveFile;
    private volatile @Nullable String token; // null until it has been written

    private DataDirectory(Path path, FileChannel marker) {
        this.path = path;
        this.marker = marker;
        this.reserveFile = new ReserveFile(path);
    }

    /**
     * Locks a data directory, creates it if it does not exist, and closes it to other accounts.
     *
     * @throws DataDirectoryInUseException if it is already locked
     * @throws DataDirectoryUnusableException if it is not a directory, is not accessible, or
     *     contains files but is not a FlareDB data directory
     */
    public static DataDirectory lock(Path directory) {
        Path path = createAndResolve(directory);
        if (!LOCKED.add(path)) {
            throw inUseByThisProcess(path, null);
        }
        FileChannel marker = null;
        try {
            boolean isUsed = isDataDirectory(path);
            if (!isUsed) {
                rejectForeignFiles(path);
            }
            PrivateFiles.restrict(path, isUsed);
            marker =
                    FileChannel.open(
                            path.resolve(MARKER),
                            StandardOpenOption.CREATE,
                            StandardOpenOption.READ,
                            StandardOpenOption.WRITE);
            if (marker.tryLock() == null) {
                throw new DataDirectoryInUseException(
                        "data directory " + path + " is in use by another process", null);
            }
            if (marker.size() < MARKER_TEXT.length) {
                marker.write(ByteBuffer.wrap(MARKER_TEXT), 0);
                marker.force(true);
            }
            return new DataDirectory(path, marker);
        } catch (IOException e) {
            unlock(path, marker);
            throw unusable(path, e);
        } catch (OverlappingFileLockException e) {
            // Another class loader holds the lock. Closing the channel releases it at the OS level,
            // but RocksDB's lock still excludes other processes and the JVM still tracks this one.
            unlock(path, marker);
            throw inUseByThisProcess(path, e);
        } catch (RuntimeException e) {
            unlock(path, marker);
            throw e;
        }
    }

    /**
     * Checks, without changing anything, that the path is a data directory or can become one.
     *
     * @throws DataDirectoryUnusableException if it is a file or contains unrelated files
     */
    public static void checkUsable(Path directory) {
        if (!Files.exists(directory) || isDataDirectory(directory)) {
            return;
        }
        if (!Files.isDirectory(directory)) {
            throw notADirectory(directory, null);
        }
        rejectForeignFiles(directory);
    }

    private static DataDirectoryUnusableException notADirectory(
            Path path, @Nullable Throwable cause) {
        return new DataDirectoryUnusableException(
                "data directory " + path + " is not a directory", cause);
    }

    /** Returns whether a storage engine has ever locked the directory. */
    public static boolean isDataDirectory(Path directory) {
        return Files.exists(directory.resolve(MARKER));
    }

    /**
     * Rejects a directory that contains unrelated files, because the path is probably a mistake.
     *
     * @throws DataDirectoryUnusableException if it contains such a file or cannot be read
     */
    private static void rejectForeignFiles(Path directory) {
        for (Path file : list(directory, "*")) {
            String name = file.getFileName().toString();
            if (!EXPECTED_FILES.contains(name)) {
                throw new DataDirectoryUnusableException(
                        ("data directory %s is not empty and does not belong to FlareDB: it"
                                        + " contains %s; use an empty or new directory")
                                .formatted(directory, name));
            }
        }
    }

    /** Returns the absolute path, with symbolic links resolved. */
    public Path path() {
        return path;
    }

    /**
     * Writes the token that {@link #wasReplaced} compares. Call this only after RocksDB's own lock
     * has confirmed that no other engine has the directory open.
     */
    public void markOpened() {
        String next = UUID.randomUUID().toString();
        try {
            Files.writeString(path.resolve(TOKEN_FILE), next);
            token = next;
        } catch (IOException e) {
            // The disk is probably full. The store still opens, without replacement detection.
        }
    }

    /**
     * Returns whether a mount or a rename has put a different directory at this path. RocksDB
     * addresses files by path, so it would delete that directory's SST files as obsolete.
     */
    public boolean wasReplaced() {
        String expected = token;
        if (expected == null || !Files.isDirectory(path)) {
            return false;
        }
        try {
            return !Files.readString(path.resolve(TOKEN_FILE)).equals(expected);
        } catch (NoSuchFileException e) {
            return true;
        } catch (IOException e) {
            return false; // an I/O error is no evidence of a replacement
        }
    }

    /**
     * Verifies that this is still the directory that was opened.
     *
     * @throws DataCorruptionException if it {@linkplain #wasReplaced was replaced}
     */
    public void checkNotReplaced() {
        if (wasReplaced()) {
            throw new DataCorruptionException(
                    "data directory %s was replaced while it was open, by a mount or a rename"
                            .formatted(path));
        }
    }

    /** Returns an empty staging directory on the same disk, deleting any previous contents. */
    public Path staging(String name) {
        Path staging = path.resolve(STAGING).resolve(name);
        try {
            if (Files.exists(staging)) {
                for (Path file : list(staging, "*")) {
                    Files.delete(file);
                }
            }
            PrivateFiles.createDirectories(staging);
            return staging;
        } catch (IOException e) {
            throw unusable(staging, e);
        }
    }

    /**
     * Moves a staging directory to where it survives restarts, and replaces the directory of the
     * same name there.
     *
     * @return the new path, which ends in {@code name}
     */
    public Path quarantine(Path staging, String name) {
        Path target = path.resolve(QUARANTINE).resolve(name);
        deleteSubdirectory(QUARANTINE + "/" + name);
        try {
            PrivateFiles.createDirectories(path.resolve(QUARANTINE));
            return Files.move(staging, target);
        } catch (IOException e) {
            throw unusable(target, e);
        }
    }

    /** Deletes the staging directories that a crash may have left. */
    public void deleteStaging() {
        deleteSubdirectory(STAGING);
    }

    /** Deletes a subdirectory recursively, if it exists. */
    public void deleteSubdirectory(String name) {
        Path root = path.resolve(name);
        if (!Files.exists(root)) {
            return;
        }
        try (Stream<Path> tree = Files.walk(root)) {
            for (Path file : tree.sorted(Comparator.reverseOrder()).toList()) { // children first
                Files.delete(file);
            }
        } catch (IOException e) {
            throw unusable(root, e);
        }
    }

    /** Makes the creation and deletion of this directory's entries durable. */
    public void sync() {
        try {
            UninterruptibleFile.syncDirectory(path);
        } catch (IOException e) {
            throw unusable(path, e);
        }
    }

    /** Returns the number of bytes that this process can still write to the disk. */
    public long freeBytes() {
        return path.toFile().getUsableSpace();
    }

    ReserveFile reserveFile() {
        return reserveFile;
    }

    /** Returns the capacity of the disk in bytes. */
    public long diskBytes() {
        return path.toFile().getTotalSpace();
    }

    /**
     * Releases the lock. A second call does nothing, because another engine may hold it by then.
     */
    @Override
    public void close() {
        reserveFile.close();
        if (marker.isOpen()) {
            unlock(path, marker);
        }
    }

    /**
     * Returns the entries of a directory whose names match a glob pattern.
     *
     * @throws DataDirectoryUnusableException if the directory cannot be read
     */
    public static List<Path> list(Path directory, String glob) {
        List<Path> files = new ArrayList<>();
        try (DirectoryStream<Path> found = Files.newDirectoryStream(directory, glob)) {
            found.forEach(files::add);
        } catch (IOException e) {
            throw unusable(directory, e);
        }
        return files;
    }

    /** Converts an I/O error into an exception whose message names the directory and the cause. */
    public static DataDirectoryUnusableException unusable(Path path, IOException e) {
        return new DataDirectoryUnusableException(
                "data directory " + path + " cannot be used: " + reason(e), e);
    }

    private static String reason(IOException e) {
        return switch (e) {
            case AccessDeniedException denied -> denied.getFile() + ": permission denied";
            case NoSuchFileException absent -> absent.getFile() + ": no such file or directory";
            case FileSystemException failed when failed.getReason() != null ->
                    failed.getFile() + ": " + failed.getReason();
            default -> e.toString();
        };
    }

    private static Path createAndResolve(Path directory) {
        rejectSupplementaryCharacters(directory.toAbsolutePath());
        try {
            PrivateFiles.createDirectories(directory);
            Path path = directory.toRealPath();
            if (!Files.isDirectory(path)) {
                throw new NotDirectoryException(path.toString());
            }
            rejectSupplementaryCharacters(path); // a symbolic link may have added some
            return path;
        } catch (FileAlreadyExistsException | NotDirectoryException e) {
            throw notADirectory(directory, e);
        } catch (IOException e) {
            throw unusable(directory, e);
        }
    }

    /**
     * JNI passes paths to RocksDB in modified UTF-8, which encodes characters above U+FFFF
     * differently. RocksDB would use a different directory than this class does.
     */
    private static void rejectSupplementaryCharacters(Path path) {
        if (path.toString().chars().anyMatch(each -> Character.isSurrogate((char) each))) {
            throw new DataDirectoryUnusableException(
                    ("data directory %s cannot be used: RocksDB does not support characters beyond"
                                    + " U+FFFF, such as emoji, in a path; choose another path")
                            .formatted(path));
        }
    }

    private static DataDirectoryInUseException inUseByThisProcess(
            Path path, @Nullable Throwable cause) {
        return new DataDirectoryInUseException(
                "data directory " + path + " is in use by this process", cause);
    }

    private static void unlock(Path path, @Nullable FileChannel marker) {
        try {
            if (marker != null) {
                marker.close();
            }
        } catch (IOException e) {
            throw unusable(path, e);
        } finally {
            LOCKED.remove(path);
        }
    }
}
