package io.flaredb.kv.apply;

import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.StorageBatch;
import io.flaredb.storage.meta.ApplyState;
import java.util.List;

/**
 * Receives the changes to CAS keys that a {@link KvStateMachine} applies once its region is marked
 * as watched. Every replica reports the same changes in the same order.
 *
 * <p>Duplicate requests, conflicts and rejected writes cause no changes. Entries that are replayed
 * after a crash are reported again, with the same log index. Data that arrives in a snapshot is not
 * reported.
 */
@FunctionalInterface
public interface ApplyObserver {
    /** Lets the observer add its own writes to the batch that {@link #onApplied} reports next. */
    default void beforeCommit(StorageBatch batch, List<KvChange> changes) {}

    /** Precedes {@link #beforeCommit} for a split, which is the only entry of its batch. */
    default void beforeSplit(StorageBatch batch, RegionId child, KeyRange childRange) {}

    /** Precedes {@link #beforeCommit} for a merge, which is the only entry of its batch. */
    default void beforeMerge(StorageBatch batch, RegionId source) {}

    /**
     * Reports a committed batch, starting with the one that marks the region. Called on the apply
     * thread, after the changes are visible to readers and before their results are returned. It
     * must not block. An exception fails the replica.
     *
     * @param state the region's state after the batch
     * @param changes in log order; may be empty. The observer may keep the list
     */
    void onApplied(ApplyState state, List<KvChange> changes);
}
