package io.flaredb.storage.rocks;

import io.flaredb.storage.DataDirectoryUnusableException;
import io.flaredb.storage.datadir.DataDirectory;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.rocksdb.BlockBasedTableConfig;
import org.rocksdb.ChecksumType;
import org.rocksdb.RocksDB;

/**
 * The format of all SST files. It must not follow RocksDB's defaults, because an application can
 * select an older RocksDB, and nodes of different releases exchange SST files.
 */
public final class TableFormat {
    /** The newest version that RocksDB 10.0 reads. */
    private static final int VERSION = 6;

    /** The default of RocksDB 11, which existing directories can contain. */
    private static final int NEWER_VERSION = 7;

    /** Files of {@link #NEWER_VERSION} can have block flags that only this major version reads. */
    private static final int NEWER_LIBRARY = 11;

    /** An SST file ends with [format version u32 LE][magic number u64]. */
    private static final int VERSION_OFFSET_FROM_END = Integer.BYTES + Long.BYTES;

    private TableFormat() {}

    /** Returns a table configuration with the format set. */
    public static BlockBasedTableConfig newConfig() {
        BlockBasedTableConfig config =
                new BlockBasedTableConfig()
                        .setFormatVersion(VERSION)
                        .setChecksumType(ChecksumType.kXXH3);
        try {
            // In any format version, these set block flags that RocksDB 10 reports as corruption.
            config.setSeparateKeyValueInDataBlock(false).setUniformCvThreshold(-1);
        } catch (NoSuchMethodError _) {
            // RocksDB is older than the flags.
        }
        return config;
    }

    /**
     * Checks that a library can read the SST files of a data directory and of its subdirectories.
     * RocksDB itself would report a newer format as corruption.
     *
     * @throws DataDirectoryUnusableException if it cannot
     */
    static void requireReadable(Path dataDir, RocksDB.Version library) {
        if (library.getMajor() >= NEWER_LIBRARY || !DataDirectory.isDataDirectory(dataDir)) {
            return;
        }
        List<Path> files = new ArrayList<>(DataDirectory.list(dataDir, "*.sst"));
        for (Path child : DataDirectory.list(dataDir, "*")) {
            if (Files.isDirectory(child) && RocksDirectory.hasCurrentFile(child)) {
                files.addAll(DataDirectory.list(child, "*.sst"));
            }
        }
        if (files.stream().anyMatch(TableFormat::hasNewerVersion)) {
            throw new DataDirectoryUnusableException(
                    ("data directory %s cannot be opened: the class path has RocksDB %s, but its"
                                    + " files of table format %d require %d or newer; another"
                                    + " dependency, such as Kafka Streams, has probably selected it."
                                    + " Set the version of org.rocksdb:rocksdbjni in your build")
                            .formatted(dataDir, library, NEWER_VERSION, NEWER_LIBRARY));
        }
    }

    private static boolean hasNewerVersion(Path sst) {
        try (RandomAccessFile file = new RandomAccessFile(sst.toFile(), "r")) {
            file.seek(file.length() - VERSION_OFFSET_FROM_END);
            return Integer.reverseBytes(file.readInt()) == NEWER_VERSION;
        } catch (IOException _) {
            return false; // unfinished or deleted; RocksDB reports it if it needs the file
        }
    }
}
