package io.flaredb.compare.raft;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.raft.Entry;
import io.flaredb.raft.StateMachine;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.StorageBatch;
import io.flaredb.storage.engine.StorageEngine;
import java.util.List;

/**
 * A state machine that ignores its entries, so that the baseline measures only JRaft, the log and
 * the transport. It records the applied index once per batch, which log compaction requires.
 */
final class NoOpStateMachine implements StateMachine<Long> {
    private static final Bytes KEY = Bytes.utf8("applied");

    private final RegionId region;
    private final StorageEngine engine;

    NoOpStateMachine(RegionId region, StorageEngine engine) {
        this.region = region;
        this.engine = engine;
    }

    @Override
    public List<Long> apply(List<Entry> entries) {
        try (StorageBatch batch = engine.replicas().newBatch(region)) {
            batch.advanceTo(entries.getLast().index());
            batch.put(KEY, Bytes.EMPTY);
            batch.commit();
        }
        return entries.stream().map(Entry::index).toList();
    }

    @Override
    public KeyRange range() {
        return new KeyRange(Bytes.EMPTY, Bytes.EMPTY);
    }
}
