package io.flaredb.raft.snapshot;

import io.flaredb.raft.StateMachine;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.ReplicaStorage;
import io.flaredb.storage.snapshot.SnapshotFiles;
import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** A snapshot with the records that go with it, fetched from another replica and complete. */
final class ReceivedSnapshot extends MetadataSnapshot.Reader {
    private static final Logger LOG = LoggerFactory.getLogger(ReceivedSnapshot.class);

    private final MetadataSnapshot.At at;
    private final SnapshotFiles tables;
    private final byte[] description;
    private final Path folder;

    ReceivedSnapshot(
            MetadataSnapshot.At at, SnapshotFiles tables, byte[] description, Path folder) {
        super(at);
        this.at = at;
        this.tables = tables;
        this.description = description;
        this.folder = folder;
    }

    MetadataSnapshot.At at() {
        return at;
    }

    /** Replaces the region's records. If it is cut short, the engine knows. */
    void install(ReplicaStorage replicas, RegionId region, StateMachine<?> machine) {
        replicas.install(
                region,
                machine.range(),
                tables,
                at.meta().getLastIncludedIndex(),
                at.meta().toByteArray(),
                () -> machine.installed(description));
        LOG.info(
                "region {}: installed from store {} at index {}",
                region,
                Long.toUnsignedString(at.peer().storeId()),
                Long.toUnsignedString(tables.appliedIndex()));
        delete(folder);
    }

    /** Deletes a staging folder; what is left is deleted when the folder is used again. */
    static void delete(Path folder) {
        try (DirectoryStream<Path> files = Files.newDirectoryStream(folder)) {
            for (Path file : files) {
                Files.delete(file);
            }
            Files.delete(folder);
        } catch (IOException e) {
            LOG.warn("staging folder {} could not be deleted: {}", folder, e.toString());
        }
    }
}
