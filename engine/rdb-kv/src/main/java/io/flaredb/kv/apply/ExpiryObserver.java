package io.flaredb.kv.apply;

import io.flaredb.kv.lease.LeaseUpdate;
import io.flaredb.storage.cas.ExpiryUpdate;
import io.flaredb.storage.mutation.Mutation;
import java.util.Collection;
import java.util.List;

/**
 * Receives the lease changes and the changes to the expiry index that a {@link KvStateMachine}
 * applies, in log order, on every replica.
 *
 * <p>The methods are called on the apply thread, after a batch is visible to readers and before its
 * results are returned. They must not block. Data that arrives in a snapshot is not reported.
 */
public interface ExpiryObserver {
    /**
     * Reports the changes of one batch, in order.
     *
     * @param updates never empty. The observer may keep the list
     */
    default void onExpiryUpdates(List<ExpiryUpdate> updates) {}

    /**
     * Reports the lease changes of one batch, in order. Called after {@link #onExpiryUpdates}.
     *
     * @param updates never empty. The observer may keep the list
     */
    default void onLeaseUpdates(List<LeaseUpdate> updates) {}

    /** Reports the last change to each entry of an extension, which may hold a deadline. */
    default void onExtensionChanges(Collection<Mutation> changes) {}

    /**
     * Reports that a downtime has moved the deadlines of all keys. Called after {@link
     * #onExpiryUpdates}.
     */
    default void onKeyDeadlinesMoved() {}
}
