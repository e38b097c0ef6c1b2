package io.flaredb.storage.engine;

import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.DataDirectoryUnusableException;
import io.flaredb.storage.RocksErrors;
import io.flaredb.storage.meta.StateKey;
import io.flaredb.storage.meta.StateValue;
import io.flaredb.storage.rocks.RocksStore;
import java.nio.file.Path;
import java.util.Arrays;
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
    static final int VERSION = 8;

    /**
     * The version of a placement driver's directory that has a Raft log. Earlier releases must
     * reject it: they would ignore the log and reuse the timestamps and IDs in it.
     */
    static final int PD_VERSION = 9;

    private StoreFormat() {}

    /** Completes the creation of a new instance, or validates an existing one. */
    static void establish(Path directory, RocksStore store) {
        Set<ColumnFamily> missing = store.missingFamilies();
        byte[] stored =
                missing.contains(ColumnFamily.RAFT_STATE)
                        ? null
                        : store.get(ColumnFamily.RAFT_STATE, StateKey.FORMAT.encode());
        if (stored == null) {
            create(directory, store);
            return;
        }
        int version = StateValue.toU32(StateKey.FORMAT, stored);
        if (version != VERSION && version != PD_VERSION) {
            throw new DataDirectoryUnusableException(
                    ("data directory %s has format %s, but this version of FlareDB supports only"
                                    + " formats %s and %s; use the version that created it, or a new data"
                                    + " directory")
                            .formatted(
                                    directory,
                                    Integer.toUnsignedString(version),
                                    VERSION,
                                    PD_VERSION),
                    null);
        }
        if (!missing.isEmpty()) {
            throw new DataCorruptionException(
                    "data directory %s has lost the column family %s"
                            .formatted(directory, missing.iterator().next().familyName()),
                    null);
        }
    }

    private static void create(Path directory, RocksStore store) {
        if (!store.isEmpty()) {
            throw new DataDirectoryUnusableException(
                    "data directory " + directory + " contains data that FlareDB did not write",
                    null);
        }
        store.missingFamilies().forEach(store::createFamily);
        write(directory, store, VERSION);
    }

    /** Durably sets {@link #PD_VERSION}. Call it before a placement driver uses its Raft log. */
    static void upgradePlacementDriver(Path directory, RocksStore store) {
        byte[] stored = store.get(ColumnFamily.RAFT_STATE, StateKey.FORMAT.encode());
        if (!Arrays.equals(stored, StateValue.ofU32(PD_VERSION))) {
            write(directory, store, PD_VERSION);
        }
    }

    private static void write(Path directory, RocksStore store, int version) {
        try (WriteBatch batch = new WriteBatch()) {
            batch.put(
                    store.handle(ColumnFamily.RAFT_STATE),
                    StateKey.FORMAT.encode(),
                    StateValue.ofU32(version));
            store.write(batch);
        } catch (RocksDBException e) {
            throw RocksErrors.onOpen(directory, e);
        }
    }
}
