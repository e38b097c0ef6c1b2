package io.flaredb.client.admin;

import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;

/**
 * One of the placement driver's schedulers, which repair and balance the cluster.
 *
 * @param name {@code repair}, {@code split}, {@code merge}, {@code balance-replicas} or {@code
 *     balance-leaders}
 * @param paused whether the scheduler starts no new steps
 * @param steps the first 256 steps in flight, ordered by region ID
 */
public record SchedulerInfo(String name, boolean paused, List<StepInfo> steps) {
    public SchedulerInfo {
        steps = List.copyOf(steps);
    }

    /**
     * A change to one region that is in flight.
     *
     * @param sourceStoreId the store that loses a replica or the leadership, if any
     * @param targetStoreId the store that gains a replica or the leadership, if any
     * @param started the start of the step on the placement driver's clock
     * @param lastError why the last attempt failed, or empty if none has failed
     */
    public record StepInfo(
            long regionId,
            Action action,
            OptionalLong sourceStoreId,
            OptionalLong targetStoreId,
            Instant started,
            Optional<String> lastError) {}

    /** The kind of a step. */
    public enum Action {
        ADD_REPLICA,
        /** Adds a replica on the target store, and then removes the one on the source store. */
        MOVE_REPLICA,
        REMOVE_REPLICA,
        TRANSFER_LEADER,
        /** Merges the right neighbor into the region. */
        MERGE,
        /** This version of the client does not recognize the kind. */
        UNKNOWN
    }
}
