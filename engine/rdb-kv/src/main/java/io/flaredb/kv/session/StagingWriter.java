package io.flaredb.kv.session;

import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.engine.ReplicaStorage;
import io.flaredb.storage.mutation.RangeDeletion;
import io.flaredb.storage.mutation.WriteSet;

/**
 * Writes the deduplication records of a split or merge in small batches, ahead of the commit that
 * makes a region use them. If a crash prevents that commit, the replayed entry starts again.
 */
final class StagingWriter {
    private static final int BATCH_BYTES = 256 * 1024;

    private final ReplicaStorage storage;
    private WriteSet writes = new WriteSet();
    private long bytes;

    /** Starts to replace a range that no region uses. */
    StagingWriter(ReplicaStorage storage, KeyRange range) {
        this.storage = storage;
        writes.add(new RangeDeletion(ColumnFamily.REQUESTS, range));
    }

    void put(byte[] key, byte[] value) {
        writes.add(SessionDelta.mutation(key, value));
        bytes += key.length + value.length;
        if (bytes >= BATCH_BYTES) {
            flush();
        }
    }

    void flush() {
        storage.stageRegionState(writes);
        writes = new WriteSet();
        bytes = 0;
    }
}
