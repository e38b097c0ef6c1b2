package io.flaredb.storage.rocks;

import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.DataDirectoryUnusableException;
import io.flaredb.storage.RocksErrors;
import io.flaredb.storage.datadir.DataDirectory;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collection;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.rocksdb.Options;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Inspects and protects the files of a RocksDB instance. The data instance and the Raft log
 * instance both run these checks before they let RocksDB open a directory.
 */
public final class RocksDirectory {
    private static final Logger LOG = LoggerFactory.getLogger(RocksDirectory.class);

    /** Names the current MANIFEST. Without this file RocksDB treats a directory as empty. */
    static final String CURRENT = "CURRENT";

    private static final String DATA_FILES = "*.{sst,log}";

    private static final Pattern NUMBERED_FILE =
            Pattern.compile("(?:MANIFEST-)?(\\d{1,18})(?:\\.log)?");

    private RocksDirectory() {}

    /** Returns whether the directory has the file by which RocksDB recognizes a database. */
    public static boolean hasCurrentFile(Path directory) {
        return Files.exists(directory.resolve(CURRENT));
    }

    /**
     * Returns whether the directory contains a database.
     *
     * @throws DataCorruptionException if it has data files but no CURRENT file, in which case
     *     RocksDB would create a new database and delete those files
     */
    public static boolean hasDatabase(Path directory) {
        if (hasCurrentFile(directory)) {
            return true;
        }
        List<Path> files = DataDirectory.list(directory, DATA_FILES);
        if (!files.isEmpty()) {
            throw new DataCorruptionException(
                    "data directory %s is corrupt: it contains %s but no %s file"
                            .formatted(directory, files.getFirst().getFileName(), CURRENT));
        }
        return false;
    }

    /** Returns whether any SST or WAL file in the directory is non-empty. */
    public static boolean hasData(Path directory) {
        return sizeBytes(directory, DATA_FILES) > 0;
    }

    /** Returns the total size of the WAL files. */
    public static long walBytes(Path directory) {
        return sizeBytes(directory, "*.log");
    }

    private static long sizeBytes(Path directory, String glob) {
        return DataDirectory.list(directory, glob).stream()
                .mapToLong(file -> file.toFile().length())
                .sum();
    }

    /** Returns the number in the name of a WAL or MANIFEST file, or -1 for another name. */
    static long fileNumber(Path file) {
        Matcher name = NUMBERED_FILE.matcher(file.getFileName().toString());
        return name.matches() ? Long.parseLong(name.group(1)) : -1;
    }

    /**
     * Verifies the WAL and MANIFEST files without modifying them.
     *
     * @throws DataCorruptionException if synced data is damaged or missing
     */
    public static void verify(Path directory) {
        try {
            WalVerifier.verify(directory);
        } catch (IOException e) {
            throw DataDirectory.unusable(directory, e);
        }
    }

    /**
     * Verifies the WAL and MANIFEST files, and cuts off the torn writes that RocksDB would misread.
     *
     * @throws DataCorruptionException if synced data is damaged or missing. Nothing is cut off then
     */
    public static void discardTornWrites(Path directory) {
        try {
            // Newest first, so that a crash leaves no writes behind a gap.
            for (WalVerifier.TornTail tail : WalVerifier.verify(directory).reversed()) {
                try (RandomAccessFile file = new RandomAccessFile(tail.file().toFile(), "rw")) {
                    LOG.warn(
                            "discarding a torn write: the last {} bytes of {}",
                            file.length() - tail.offset(),
                            tail.file());
                    file.setLength(tail.offset());
                    file.getFD().sync();
                }
            }
        } catch (IOException e) {
            throw DataDirectory.unusable(directory, e);
        }
    }

    /**
     * Returns the names of the database's column families.
     *
     * @throws DataDirectoryUnusableException if one of them is not in {@code known}
     * @throws DataCorruptionException if the MANIFEST is unreadable
     */
    public static List<String> columnFamilies(Path directory, Collection<String> known) {
        List<String> names;
        try (Options options = new Options()) {
            names =
                    RocksDB.listColumnFamilies(options, directory.toString()).stream()
                            .map(name -> new String(name, StandardCharsets.UTF_8))
                            .toList();
        } catch (RocksDBException e) {
            throw RocksErrors.onOpen(directory, e);
        }
        for (String name : names) {
            if (!known.contains(name)) {
                throw new DataDirectoryUnusableException(
                        "data directory " + directory + " has the unknown column family " + name);
            }
        }
        if (!names.contains("default")) { // RocksDB reports an error as an empty list
            throw new DataCorruptionException(
                    "data directory " + directory + " is corrupt: its MANIFEST cannot be read");
        }
        return names;
    }

    /**
     * Stops a database from deleting files, and from creating files once its running jobs finish.
     * This replaces closing it when another directory has appeared at its path. Returns
     * immediately; the database's memory is never freed.
     */
    public static void abandon(RocksDB rocks, Path directory) {
        Thread.ofPlatform()
                .daemon()
                .name("abandon-rocksdb")
                .start(() -> {
                    try {
                        rocks.disableFileDeletions();
                        rocks.pauseBackgroundWork();
                    } catch (RocksDBException e) { // a read-only database rejects both calls
                        LOG.warn("could not stop RocksDB in {}: {}", directory, e.getMessage());
                    }
                });
    }
}
