package io.flaredb.storage.engine;

import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.DataDirectoryUnusableException;
import io.flaredb.storage.RocksErrors;
import io.flaredb.storage.StorageOptions;
import io.flaredb.storage.datadir.DataDirectory;
import io.flaredb.storage.meta.ProcessRole;
import io.flaredb.storage.meta.StateKey;
import io.flaredb.storage.meta.StateValue;
import io.flaredb.storage.raftlog.RaftLogStore;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteBatch;

/**
 * Opens the Raft log of a data directory or creates it.
 *
 * <p>The data instance records that the log exists after its creation and before its first use. An
 * unused log without a record is therefore left over from an interrupted creation. A used log
 * without a record, or a record without a log, is corruption.
 */
final class RaftLogOpener {
    private RaftLogOpener() {}

    /**
     * Returns the open log.
     *
     * @param expected the role of this process, or null to accept the directory of any role
     * @throws DataDirectoryUnusableException if the directory belongs to a different role
     * @throws DataCorruptionException if the log is missing or corrupt
     */
    static RaftLogStore open(
            DataDirectory directory,
            StorageOptions options,
            RocksHandle data,
            @Nullable ProcessRole expected) {
        checkRole(directory, data, expected);
        if (data.get(StateKey.RAFT_LOG_CREATED) == null) {
            create(directory, options);
            record(directory, data);
        }
        return RaftLogStore.open(directory, options);
    }

    private static void checkRole(
            DataDirectory directory, RocksHandle data, @Nullable ProcessRole expected) {
        byte[] identity = data.get(StateKey.IDENTITY);
        if (identity == null) {
            return;
        }
        ProcessRole stored = StateValue.toIdentity(identity).role();
        if (expected != null && stored != expected) {
            throw new DataDirectoryUnusableException(
                    "data directory %s belongs to %s, not to %s"
                            .formatted(
                                    directory.path(),
                                    stored.description(),
                                    expected.description()));
        }
    }

    private static void record(DataDirectory directory, RocksHandle data) {
        data.run(store -> {
            try (WriteBatch batch = new WriteBatch()) {
                batch.put(
                        store.handle(ColumnFamily.RAFT_STATE),
                        StateKey.RAFT_LOG_CREATED.encode(),
                        new byte[0]);
                store.write(batch);
            } catch (RocksDBException e) {
                throw RocksErrors.onOpen(directory.path(), e);
            }
        });
    }

    private static void create(DataDirectory directory, StorageOptions options) {
        Path path = directory.path();
        if (RaftLogStore.isInUse(path)) {
            throw new DataCorruptionException(
                    "data directory %s is corrupt: it has a Raft log, but its other data is missing"
                            .formatted(path));
        }
        directory.deleteSubdirectory(RaftLogStore.DIRECTORY);
        RaftLogStore.create(directory, options);
        directory.sync();
    }
}
