package io.flaredb.storage.engine;

import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.meta.StateKey;
import io.flaredb.storage.meta.StateKey.Kind;
import java.util.Arrays;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;
import org.rocksdb.ColumnFamilyHandle;

/**
 * Records which replicas have incomplete data, because a snapshot install or a destruction has
 * started and not finished, and which replicas have been destroyed. Changes are durable on return.
 * Thread-safe.
 */
public final class InstallStateStore {
    private static final byte[] INSTALLING = {};
    private static final byte[] DESTROYING = {1};

    private final StorageEngine engine;
    private final RocksHandle rocks;
    private final Map<RegionId, Boolean> installing = new ConcurrentHashMap<>();

    InstallStateStore(StorageEngine engine, RocksHandle rocks) {
        this.engine = engine;
        this.rocks = rocks;
    }

    /**
     * Returns whether a snapshot install or {@link ReplicaDestroyer#destroy} has started and not
     * finished.
     */
    public boolean isInstalling(RegionId region) {
        Boolean cached = installing.get(region); // every read checks this
        return cached != null
                ? cached
                : installing.computeIfAbsent(region, id -> installState(id) != null);
    }

    /**
     * Returns whether {@link ReplicaDestroyer#destroy} has started and not finished. The caller
     * must then repeat it. Starting the removed replica instead would make it fetch a snapshot.
     */
    public boolean isBeingDestroyed(RegionId region) {
        return Arrays.equals(installState(region), DESTROYING);
    }

    /** Returns whether this store has ever destroyed a replica of the region. Reads from disk. */
    public boolean hasTombstone(RegionId region) {
        return rocks.get(new StateKey(region, Kind.TOMBSTONE)) != null;
    }

    /** Durably marks a replica as having no data, so that it fetches a snapshot when it starts. */
    public void requireSnapshot(RegionId region) {
        saveInstallState(region, INSTALLING);
    }

    /** Marks a replica as being destroyed, and writes its tombstone. */
    void beginDestroy(RegionId region) {
        saveInstallState(region, DESTROYING);
    }

    /** Atomically saves the metadata of an installed snapshot and marks the data as complete. */
    void finishInstall(RegionId region, byte[] snapshot) {
        engine.writeSynced((database, batch) -> {
            ColumnFamilyHandle state = database.handle(ColumnFamily.RAFT_STATE);
            batch.put(state, new StateKey(region, Kind.SNAPSHOT).encode(), snapshot);
            batch.delete(state, new StateKey(region, Kind.INSTALLING).encode());
        });
        installing.put(region, false);
    }

    /** Forgets the cached state of a region whose metadata has been deleted. */
    void remove(RegionId region) {
        installing.remove(region);
    }

    private byte @Nullable [] installState(RegionId region) {
        return rocks.get(new StateKey(region, Kind.INSTALLING));
    }

    private void saveInstallState(RegionId region, byte[] state) {
        installing.put(region, true);
        engine.writeSynced((database, batch) -> {
            ColumnFamilyHandle family = database.handle(ColumnFamily.RAFT_STATE);
            batch.put(family, new StateKey(region, Kind.INSTALLING).encode(), state);
            if (Arrays.equals(state, DESTROYING)) {
                batch.put(family, new StateKey(region, Kind.TOMBSTONE).encode(), new byte[0]);
            }
        });
    }
}
