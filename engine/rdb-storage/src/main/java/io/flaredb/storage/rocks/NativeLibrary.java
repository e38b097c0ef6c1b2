package io.flaredb.storage.rocks;

import io.flaredb.storage.DataDirectoryUnusableException;
import java.io.File;
import java.io.IOException;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import org.rocksdb.NativeLibraryLoader;
import org.rocksdb.RocksDB;

/**
 * Loads RocksDB's native library once and caches any failure. Unless it is on {@code
 * java.library.path}, it is extracted to a temporary directory, which a container may lack, and
 * deleted once it is loaded. A failed load must not be retried, because RocksDB would wait for the
 * first attempt to finish.
 */
public final class NativeLibrary {
    private static final int MIN_MAJOR_VERSION = 10;

    /**
     * The load failure, if any. Loading runs on its own thread, because RocksDB detects the C
     * library with a subprocess and would swallow an interrupt while it waits.
     */
    @SuppressWarnings("StaticAssignmentOfThrowable") // the only load attempt has one result
    private static final @Nullable Throwable LOAD_FAILURE =
            CompletableFuture.supplyAsync(
                            Loader::tryLoad,
                            task -> Thread.ofPlatform().daemon().name("load-rocksdb").start(task))
                    .join();

    private NativeLibrary() {}

    /**
     * A separate class, because calling into the outer class during its initialization would
     * deadlock.
     */
    private static final class Loader {
        private static final String PREFIX = "flaredb-rocksdb-";
        private static final Duration ABANDONED_AFTER = Duration.ofMinutes(10);

        static @Nullable Throwable tryLoad() {
            try {
                extractAndLoad();
                RocksDB.loadLibrary();
                return null;
            } catch (IOException | RuntimeException | LinkageError e) {
                return e;
            }
        }

        /** RocksDB itself would delete its copy only when the JVM exits normally. */
        private static void extractAndLoad() throws IOException {
            Path parent = Path.of(extractionDirectory());
            Path directory;
            try {
                directory = Files.createTempDirectory(parent, PREFIX);
            } catch (IOException e) {
                return; // java.library.path may already have it
            }
            try {
                NativeLibraryLoader.getInstance().loadLibrary(directory.toString());
            } finally {
                delete(directory.toFile());
                deleteAbandoned(parent);
            }
        }

        /** A copy remains if its process is killed while loading it, and always on Windows. */
        private static void deleteAbandoned(Path parent) {
            long cutoffMillis = System.currentTimeMillis() - ABANDONED_AFTER.toMillis();
            try (DirectoryStream<Path> directories =
                    Files.newDirectoryStream(parent, PREFIX + "*")) {
                for (Path directory : directories) {
                    if (Files.isDirectory(directory, LinkOption.NOFOLLOW_LINKS)
                            && directory.toFile().lastModified() < cutoffMillis) {
                        delete(directory.toFile());
                    }
                }
            } catch (IOException | DirectoryIteratorException _) {
                // The next start tries again.
            }
        }

        /** Ignores failures, because Windows cannot delete a library that is in use. */
        private static void delete(File directory) {
            File[] libraries =
                    directory.listFiles((parent, name) -> name.startsWith("librocksdbjni"));
            for (File library : libraries == null ? new File[0] : libraries) {
                library.delete();
            }
            directory.delete();
        }

        static String extractionDirectory() {
            String configured = System.getenv("ROCKSDB_SHAREDLIB_DIR");
            return configured == null || configured.isEmpty()
                    ? System.getProperty("java.io.tmpdir")
                    : configured;
        }
    }

    /** Loads RocksDB. {@link #require} reports a failure. */
    public static void load() {}

    /**
     * Checks that the native library is loaded.
     *
     * @param dataDir the data directory to name in the error message
     * @throws DataDirectoryUnusableException if loading failed, or RocksDB is too old for FlareDB
     *     or for the files in the directory
     */
    public static void require(Path dataDir) {
        if (LOAD_FAILURE != null) {
            Throwable cause =
                    LOAD_FAILURE.getCause() == null ? LOAD_FAILURE : LOAD_FAILURE.getCause();
            throw new DataDirectoryUnusableException(
                    ("data directory %s cannot be opened: RocksDB's native"
                                    + " library cannot be loaded from %s (%s); set the"
                                    + " environment variable ROCKSDB_SHAREDLIB_DIR to a"
                                    + " writable directory that allows execution")
                            .formatted(dataDir, Loader.extractionDirectory(), cause.getMessage()),
                    LOAD_FAILURE);
        }
        requireVersion(dataDir, RocksDB.rocksdbVersion());
        TableFormat.requireReadable(dataDir, RocksDB.rocksdbVersion());
    }

    static void requireVersion(Path dataDir, RocksDB.Version found) {
        if (found.getMajor() < MIN_MAJOR_VERSION) {
            throw new DataDirectoryUnusableException(
                    ("data directory %s cannot be opened: the class path has RocksDB %s, but FlareDB requires %d or newer;"
                                    + " another dependency, such as Kafka Streams, has probably selected it."
                                    + " Set the version of org.rocksdb:rocksdbjni in your build, or connect to a server instead")
                            .formatted(dataDir, found, MIN_MAJOR_VERSION));
        }
    }
}
