package io.flaredb.kv.transaction;

import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.ReplicaStorage;
import org.jspecify.annotations.Nullable;

/**
 * Loads a region's {@link TransactionTable} on first use, and again after a snapshot has replaced
 * the region's data. Thread-safe.
 */
public final class TransactionStore {
    private record Loaded(long generation, TransactionTable table) {}

    private final ReplicaStorage storage;
    private final RegionId region;
    private volatile @Nullable Loaded loaded;

    public TransactionStore(ReplicaStorage storage, RegionId region) {
        this.storage = storage;
        this.region = region;
    }

    /** Returns the table. May read from disk. */
    public TransactionTable table() {
        Loaded last = loaded;
        return last != null && last.generation() == storage.generation(region)
                ? last.table()
                : load();
    }

    private synchronized TransactionTable load() {
        long generation = storage.generation(region);
        Loaded last = loaded;
        if (last == null || last.generation() != generation) {
            last = new Loaded(generation, new TransactionTable(storage, region));
            loaded = last;
        }
        return last.table();
    }

    /** Discards the table, because a batch that has changed it was not committed. */
    public synchronized void invalidate() {
        loaded = null;
    }
}
