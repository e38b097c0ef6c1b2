package io.flaredb.pd.replication;

import io.flaredb.storage.DataDirectoryUnusableException;
import io.flaredb.storage.datadir.UninterruptibleFile;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/**
 * Marks the data directory of a placement driver that a rebuild has replaced. The directory then
 * cannot be started again, even while no store is reachable.
 */
final class SupersededMarker {
    private static final String NAME = "SUPERSEDED";

    private SupersededMarker() {}

    /** Marks the directory durably, and returns the error with which the process must stop. */
    static DataDirectoryUnusableException write(Path dataDir) {
        DataDirectoryUnusableException error = error(dataDir);
        try (UninterruptibleFile marker = UninterruptibleFile.open(dataDir.resolve(NAME))) {
            marker.sync();
            UninterruptibleFile.syncDirectory(dataDir);
        } catch (IOException e) {
            error.addSuppressed(e);
        }
        return error;
    }

    /**
     * Rejects a marked directory.
     *
     * @throws DataDirectoryUnusableException if it is marked
     */
    static void check(Path dataDir) {
        if (Files.exists(dataDir.resolve(NAME))) {
            throw error(dataDir);
        }
    }

    private static DataDirectoryUnusableException error(Path dataDir) {
        return new DataDirectoryUnusableException(
                "data directory "
                        + dataDir
                        + " belongs to a placement driver that 'flaredb recover pd' has replaced; start with an empty directory and --join");
    }
}
