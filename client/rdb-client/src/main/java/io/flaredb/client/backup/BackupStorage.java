package io.flaredb.client.backup;

import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Path;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * Holds the files of one backup: a {@linkplain #directory directory}, or a prefix in an object
 * store. The module {@code rdb-backup-s3} implements it for S3, and {@code rdb-backup-encryption}
 * encrypts any storage.
 *
 * <p>An implementation retries transient errors itself. Instead of an {@link IOException}, it may
 * throw a {@link io.flaredb.client.FlareDbException}, which reaches the caller of the backup
 * operation. Implementations are thread-safe.
 */
public interface BackupStorage {
    /** A file or a subdirectory. The size of a subdirectory has no meaning. */
    record Entry(String name, long sizeBytes) {}

    /** Returns a directory of this machine. The first write creates it. */
    static BackupStorage directory(Path path) {
        return new DirectoryStorage(path);
    }

    /** Returns the path or URL, for messages. */
    String location();

    /**
     * Lists the entries lazily, in any order. A location that does not exist is empty. The caller
     * closes the stream.
     */
    Stream<Entry> list() throws IOException;

    /**
     * Opens a file. The caller may pause for hours between two reads.
     *
     * @throws java.nio.file.NoSuchFileException if it does not exist
     */
    InputStream read(String name) throws IOException;

    /**
     * Creates a file atomically. It is durable on return.
     *
     * @throws java.nio.file.FileAlreadyExistsException if the file exists
     * @throws io.flaredb.client.UnavailableException if the file may or may not have been created
     */
    void create(String name, byte[] content) throws IOException;

    /** Like {@link #create}, for a name that no other writer uses. It need not check for a file. */
    default void write(String name, byte[] content) throws IOException {
        create(name, content);
    }

    /** Deletes a file if it exists. */
    void delete(String name) throws IOException;

    /**
     * Returns the relative path to another location, such as {@code ../monday}, or nothing if no
     * path leads there.
     */
    Optional<String> pathTo(BackupStorage other);

    /**
     * Returns the location at a path that {@link #pathTo} has returned.
     *
     * @throws IllegalArgumentException if the path is not valid here
     */
    BackupStorage resolve(String relativePath);
}
