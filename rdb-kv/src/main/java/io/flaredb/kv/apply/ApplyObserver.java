package io.flaredb.kv.apply;

import java.util.List;

/**
 * Receives the changes that a {@link KvStateMachine} applies, in log order, on every replica.
 *
 * <p>Duplicate requests, conflicts and rejected writes cause no changes. Entries that are replayed
 * after a crash are reported again, with the same log index. Data that arrives in a snapshot is not
 * reported.
 */
@FunctionalInterface
public interface ApplyObserver {
    /**
     * Called on the apply thread, after the changes are visible to readers and before their results
     * are returned. It must not block. An exception fails the replica.
     *
     * @param changes the changes of one committed batch; never empty. The observer may keep the
     *     list
     */
    void onApplied(List<KvChange> changes);
}
