package io.flaredb.raft.snapshot;

import io.flaredb.raft.jraft.SnapshotLocation;
import io.flaredb.rpc.logging.LogBurstLimiter;
import io.flaredb.storage.meta.ApplyState;
import io.flaredb.storage.snapshot.SnapshotFiles;
import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;

/** A snapshot that has been completely received from another replica and is ready to install. */
final class ReceivedSnapshot extends MetadataSnapshot.Reader {
    private static final Logger LOG = LoggerFactory.getLogger(ReceivedSnapshot.class);
    private static final LogBurstLimiter INSTALL_LOG =
            new LogBurstLimiter(LOG, Level.INFO, "snapshot installs");

    private final SnapshotLocation location;
    private final SnapshotFiles snapshotFiles;
    private final byte[] metadata;
    private final Path directory;

    ReceivedSnapshot(
            SnapshotLocation location,
            SnapshotFiles snapshotFiles,
            byte[] metadata,
            Path directory) {
        super(location);
        this.location = location;
        this.snapshotFiles = snapshotFiles;
        this.metadata = metadata;
        this.directory = directory;
    }

    ApplyState applyState() {
        return snapshotFiles.applyState();
    }

    /**
     * Replaces the region's data. The storage engine detects an interrupted install after a
     * restart.
     */
    void install(ReplicaContext replica) {
        replica.engine()
                .installer()
                .install(
                        replica.region(),
                        replica.machine().range(),
                        snapshotFiles,
                        location.meta().getLastIncludedIndex(),
                        location.meta().toByteArray(),
                        () -> replica.machine().onSnapshotInstalled(metadata));
        INSTALL_LOG.log(
                "region {}: snapshot installed from store {} at index {}",
                replica.region(),
                Long.toUnsignedString(location.peer().storeId()),
                Long.toUnsignedString(snapshotFiles.applyState().appliedIndex()));
        delete(directory);
    }

    /**
     * Deletes a staging directory. If that fails, the remaining files are deleted when the
     * directory is reused.
     */
    static void delete(Path directory) {
        try (DirectoryStream<Path> files = Files.newDirectoryStream(directory)) {
            for (Path file : files) {
                Files.delete(file);
            }
            Files.delete(directory);
        } catch (IOException e) {
            LOG.warn("failed to delete staging directory {}: {}", directory, e.toString());
        }
    }
}
