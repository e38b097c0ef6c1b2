package io.flaredb.storage.rocks;

import io.flaredb.storage.DataDirectoryUnusableException;
import java.nio.file.Path;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import org.rocksdb.RocksDB;

/**
 * Loads RocksDB's native library once and caches any failure. Unless it is on {@code
 * java.library.path}, RocksDB extracts it to a temporary directory, which a container may lack. A
 * failed load must not be retried, because RocksDB would wait for the first attempt to finish.
 */
public final class NativeLibrary {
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
        static @Nullable Throwable tryLoad() {
            try {
                RocksDB.loadLibrary();
                return null;
            } catch (RuntimeException | LinkageError e) {
                return e;
            }
        }
    }

    /**
     * Checks that the native library is loaded.
     *
     * @param dataDir the data directory to name in the error message
     * @throws DataDirectoryUnusableException if loading failed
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
                            .formatted(dataDir, extractionDirectory(), cause.getMessage()),
                    LOAD_FAILURE);
        }
    }

    private static String extractionDirectory() {
        String configured = System.getenv("ROCKSDB_SHAREDLIB_DIR");
        return configured == null || configured.isEmpty()
                ? System.getProperty("java.io.tmpdir")
                : configured;
    }
}
