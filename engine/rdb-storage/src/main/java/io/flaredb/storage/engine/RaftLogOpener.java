package io.flaredb.storage.engine;

import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.DataDirectoryUnusableException;
import io.flaredb.storage.RaftLogEngine;
import io.flaredb.storage.RocksErrors;
import io.flaredb.storage.StorageOptions;
import io.flaredb.storage.datadir.DataDirectory;
import io.flaredb.storage.meta.ProcessRole;
import io.flaredb.storage.meta.StateKey;
import io.flaredb.storage.meta.StateValue;
import io.flaredb.storage.raftlog.RaftLogStore;
import io.flaredb.storage.raftlog.rocksdb.RocksLogStore;
import io.flaredb.storage.raftlog.segment.SegmentedLog;
import java.nio.file.Path;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteBatch;

/**
 * Opens the Raft log of a data directory with the recorded engine, or creates the log.
 *
 * <p>The engine is recorded in the data instance after the log is created and before it is used. An
 * unused log without a record is therefore left over from an interrupted creation. A used log
 * without a record, or a record without a log, is corruption.
 */
final class RaftLogOpener {
    private RaftLogOpener() {}

    /**
     * Returns the open log.
     *
     * @param expected the role of this process, or null to accept the directory of any role
     * @throws DataDirectoryUnusableException if the directory belongs to a different role or uses a
     *     different engine than the options request
     * @throws DataCorruptionException if the log is missing or corrupt
     */
    static RaftLogStore open(
            DataDirectory directory,
            StorageOptions options,
            RocksHandle data,
            @Nullable ProcessRole expected) {
        checkRole(directory, data, expected);
        byte[] recorded = get(data, StateKey.RAFT_LOG_ENGINE);
        RaftLogEngine requested = options.raftLogEngine();
        RaftLogEngine engine = recorded == null ? null : StateValue.toRaftLogEngine(recorded);
        if (engine == null) {
            engine = Objects.requireNonNullElse(requested, RaftLogEngine.ROCKSDB);
            create(directory, options, engine);
            record(directory, data, engine);
        } else if (requested != null && requested != engine) {
            throw new DataDirectoryUnusableException(
                    ("data directory %s uses the Raft log engine %s, but %s was requested; the"
                                    + " engine cannot be changed, so omit the option or use a new"
                                    + " data directory")
                            .formatted(directory.path(), engine, requested),
                    null);
        }
        return switch (engine) {
            case ROCKSDB -> RocksLogStore.open(directory, options);
            case SEGMENTS -> SegmentedLog.open(directory.path(), SegmentedLog.SEGMENT_BYTES);
        };
    }

    private static void checkRole(
            DataDirectory directory, RocksHandle data, @Nullable ProcessRole expected) {
        byte[] identity = get(data, StateKey.IDENTITY);
        if (identity == null) {
            return;
        }
        ProcessRole stored = StateValue.toIdentity(identity).role();
        if (expected != null && stored != expected) {
            throw new DataDirectoryUnusableException(
                    "data directory %s belongs to %s, not to %s"
                            .formatted(
                                    directory.path(), stored.description(), expected.description()),
                    null);
        }
    }

    private static byte @Nullable [] get(RocksHandle data, StateKey key) {
        return data.<byte @Nullable []>use(
                store -> store.get(ColumnFamily.RAFT_STATE, key.encode()));
    }

    private static void record(DataDirectory directory, RocksHandle data, RaftLogEngine engine) {
        data.<@Nullable Void>use(store -> {
            try (WriteBatch batch = new WriteBatch()) {
                batch.put(
                        store.handle(ColumnFamily.RAFT_STATE),
                        StateKey.RAFT_LOG_ENGINE.encode(),
                        StateValue.ofRaftLogEngine(engine));
                store.write(batch);
                return null;
            } catch (RocksDBException e) {
                throw RocksErrors.onOpen(directory.path(), e);
            }
        });
    }

    private static void create(
            DataDirectory directory, StorageOptions options, RaftLogEngine engine) {
        Path path = directory.path();
        if (RocksLogStore.isInUse(path) || SegmentedLog.isInUse(path)) {
            throw new DataCorruptionException(
                    "data directory %s is corrupt: it has a Raft log, but its other data is missing"
                            .formatted(path),
                    null);
        }
        directory.deleteSubdirectory(RocksLogStore.DIRECTORY);
        directory.deleteSubdirectory(SegmentedLog.DIRECTORY);
        switch (engine) {
            case ROCKSDB -> RocksLogStore.create(directory, options);
            case SEGMENTS -> SegmentedLog.create(path, SegmentedLog.SEGMENT_BYTES);
        }
        directory.sync();
    }
}
