package io.flaredb.storage.rocks;

import org.rocksdb.PerfLevel;

/** Counts the tombstones that RocksDB steps over on the calling thread. */
public final class SkippedTombstones {
    private SkippedTombstones() {}

    public static long during(RocksStore store, Runnable read) {
        store.rocks().setPerfLevel(PerfLevel.ENABLE_COUNT);
        store.rocks().getPerfContext().reset();
        read.run();
        return store.rocks().getPerfContext().getInternalDeleteSkippedCount();
    }
}
