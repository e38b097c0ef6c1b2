package io.flaredb.storage.rocks;

import io.flaredb.storage.DataDirectoryUnusableException;
import java.nio.file.Path;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import org.rocksdb.RocksDB;

/**
 * RocksDB's native code. Unless {@code java.library.path} leads to it, it unpacks itself into a
 * temporary folder, which a container may not have. Once that has failed RocksDB must not be asked
 * again: it would wait for the first time to end.
 */
public final class NativeLibrary {
    /**
     * Loaded on a thread of its own: RocksDB asks another process which C library there is, and
     * whoever is interrupted while he waits for that would never know.
     */
    @SuppressWarnings("StaticAssignmentOfThrowable") // it is loaded once, so it fails once
    private static final @Nullable Throwable PROBLEM =
            CompletableFuture.supplyAsync(
                            Loading::problem,
                            task -> Thread.ofPlatform().daemon().name("load-rocksdb").start(task))
                    .join();

    private NativeLibrary() {}

    /** A class of its own, too: the thread cannot wait for this one, which waits for it. */
    private static final class Loading {
        static @Nullable Throwable problem() {
            try {
                RocksDB.loadLibrary();
                return null;
            } catch (RuntimeException | LinkageError e) {
                return e;
            }
        }
    }

    /**
     * @param dataDir what is to be opened with it
     * @throws DataDirectoryUnusableException if it cannot be loaded
     */
    public static void require(Path dataDir) {
        if (PROBLEM != null) {
            Throwable cause = PROBLEM.getCause() == null ? PROBLEM : PROBLEM.getCause();
            throw new DataDirectoryUnusableException(
                    ("data directory %s cannot be opened: RocksDB's native code cannot be loaded by way"
                                    + " of %s (%s). Name another folder, where files may be written"
                                    + " and run, by the environment variable ROCKSDB_SHAREDLIB_DIR")
                            .formatted(dataDir, unpackedTo(), cause.getMessage()),
                    PROBLEM);
        }
    }

    private static String unpackedTo() {
        String named = System.getenv("ROCKSDB_SHAREDLIB_DIR");
        return named == null || named.isEmpty() ? System.getProperty("java.io.tmpdir") : named;
    }
}
