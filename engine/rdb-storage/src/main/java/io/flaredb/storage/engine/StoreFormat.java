package io.flaredb.storage.engine;

import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.DataDirectoryUnusableException;
import io.flaredb.storage.RocksErrors;
import io.flaredb.storage.meta.StateKey;
import io.flaredb.storage.meta.StateValue;
import io.flaredb.storage.rocks.RocksStore;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteBatch;

/**
 * Initializes a new data instance, or checks the on-disk format version of an existing one.
 *
 * <p>RocksDB creates column families one at a time, so a crash can leave only some of them. The
 * format version is written last. A missing column family is corruption if the version is present,
 * and an interrupted creation if it is not.
 */
final class StoreFormat {
    /** Lower numbers belong to unreleased builds. */
    static final int VERSION = 17;

    private StoreFormat() {}

    /**
     * Returns whether the instance has a format version.
     *
     * @throws DataDirectoryUnusableException if that version is not {@link #VERSION}
     */
    static boolean check(Path directory, RocksStore store) {
        byte[] stored =
                store.missingFamilies().contains(ColumnFamily.RAFT_STATE)
                        ? null
                        : store.get(ColumnFamily.RAFT_STATE, StateKey.FORMAT.encode());
        if (stored == null) {
            return false;
        }
        int version = StateValue.toU32(StateKey.FORMAT, stored);
        if (version != VERSION) {
            throw new DataDirectoryUnusableException(
                    "data directory %s has format %s, but this version of FlareDB supports only format %s; use the version that created it, or a new data directory"
                            .formatted(directory, Integer.toUnsignedString(version), VERSION));
        }
        return true;
    }

    /** Completes the creation of a new instance, or validates an existing one. */
    static void establish(Path directory, RocksStore store) {
        if (!check(directory, store)) {
            create(directory, store);
        }
        Set<ColumnFamily> missing = store.missingFamilies();
        if (!missing.isEmpty()) {
            throw new DataCorruptionException(
                    "data directory %s has lost the column family %s"
                            .formatted(directory, missing.iterator().next().familyName()));
        }
    }

    private static void create(Path directory, RocksStore store) {
        if (!store.isEmpty()) {
            throw new DataDirectoryUnusableException(
                    "data directory " + directory + " contains data that FlareDB did not write");
        }
        try (WriteBatch batch = new WriteBatch()) {
            store.createFamilies(List.copyOf(store.missingFamilies()));
            batch.put(
                    store.handle(ColumnFamily.RAFT_STATE),
                    StateKey.FORMAT.encode(),
                    StateValue.ofU32(VERSION));
            store.writeThenSync(batch);
        } catch (RocksDBException e) {
            throw RocksErrors.onOpen(directory, e);
        }
    }
}
