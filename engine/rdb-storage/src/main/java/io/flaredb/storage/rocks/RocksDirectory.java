package io.flaredb.storage.rocks;

import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.DataDirectoryUnusableException;
import io.flaredb.storage.RocksErrors;
import io.flaredb.storage.datadir.DataDirectory;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collection;
import java.util.List;
import org.rocksdb.Options;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Inspects and protects the files of a RocksDB instance. The data instance and the Raft log
 * instance both run these checks before they let RocksDB open a directory. No method modifies it.
 */
public final class RocksDirectory {
    private static final Logger LOG = LoggerFactory.getLogger(RocksDirectory.class);

    /** Names the current MANIFEST. Without this file RocksDB treats a directory as empty. */
    private static final String CURRENT = "CURRENT";

    private static final String DATA_FILES = "*.{sst,log}";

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

    /**
     * Checks the WAL and MANIFEST files for corruption that RocksDB would mistake for a torn tail.
     *
     * @throws DataCorruptionException if there is any
     */
    public static void verifyWals(Path directory) {
        for (Path file : DataDirectory.list(directory, "{MANIFEST-*,*.log}")) {
            try {
                WalVerifier.check(file);
            } catch (IOException e) {
                throw DataDirectory.unusable(directory, e);
            }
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
