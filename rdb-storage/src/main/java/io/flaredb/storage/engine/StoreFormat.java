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

    /**
     * The version of a store's directory that has the column families that are {@linkplain
     * ColumnFamily#isCreatedOnDemand created on demand}, and may have region variables.
     */
    static final int EXPIRY_VERSION = 10;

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
        if (version != VERSION && version != PD_VERSION && version != EXPIRY_VERSION) {
            throw new DataDirectoryUnusableException(
                    ("data directory %s has format %s, but this version of FlareDB supports"
                                    + " only formats %s to %s; use the version that created it, or a new"
                                    + " data directory")
                            .formatted(
                                    directory,
                                    Integer.toUnsignedString(version),
                                    VERSION,
                                    EXPIRY_VERSION),
                    null);
        }
        if (version != EXPIRY_VERSION) {
            missing.removeIf(ColumnFamily::isCreatedOnDemand);
        }
        missing.remove(ColumnFamily.HISTORY); // a replica is complete without its history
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
        try {
            for (ColumnFamily family : ColumnFamily.values()) {
                if (!family.isCreatedOnDemand()) {
                    store.createFamily(family);
                }
            }
            write(store, VERSION);
        } catch (RocksDBException e) {
            throw RocksErrors.onOpen(directory, e);
        }
    }

    /**
     * Durably creates the remaining column families and then sets {@link #EXPIRY_VERSION}.
     * Idempotent, so a call after a crash completes an interrupted one.
     */
    static void upgradeForExpiry(RocksStore store) throws RocksDBException {
        for (ColumnFamily family : ColumnFamily.values()) {
            store.createFamily(family);
        }
        write(store, EXPIRY_VERSION);
    }

    /** Durably sets {@link #PD_VERSION}. Call it before a placement driver uses its Raft log. */
    static void upgradePlacementDriver(Path directory, RocksStore store) {
        try {
            write(store, PD_VERSION);
        } catch (RocksDBException e) {
            throw RocksErrors.onOpen(directory, e);
        }
    }

    private static void write(RocksStore store, int version) throws RocksDBException {
        byte[] stored = store.get(ColumnFamily.RAFT_STATE, StateKey.FORMAT.encode());
        if (Arrays.equals(stored, StateValue.ofU32(version))) {
            return;
        }
        try (WriteBatch batch = new WriteBatch()) {
            batch.put(
                    store.handle(ColumnFamily.RAFT_STATE),
                    StateKey.FORMAT.encode(),
                    StateValue.ofU32(version));
            store.writeThenSync(batch);
        }
    }
}
