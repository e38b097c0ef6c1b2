package io.flaredb.pd.schedule;

/**
 * One change to one region that a scheduler has decided on. A region has at most one step in
 * flight. All replicas are identified by their store's ID.
 */
public sealed interface Step {
    /** Returns the scheduler that created the step. */
    SchedulerKind scheduler();

    long regionId();

    /** Adds a replica on store {@code to}. */
    record AddReplica(SchedulerKind scheduler, long regionId, long to) implements Step {}

    /**
     * Adds a replica on store {@code to} and then removes the one on store {@code from}. The
     * replica on {@code from} may be the leader, which must then transfer its leadership first.
     */
    record MoveReplica(SchedulerKind scheduler, long regionId, long from, long to)
            implements Step {}

    /** Removes the replica on store {@code from}, which is not the leader when it is planned. */
    record RemoveReplica(SchedulerKind scheduler, long regionId, long from) implements Step {}

    /** Transfers the leadership from store {@code from} to store {@code to}. */
    record TransferLeader(SchedulerKind scheduler, long regionId, long from, long to)
            implements Step {}

    /** Merges the right neighbor into the region. Both have their replicas on the same stores. */
    record Merge(SchedulerKind scheduler, long regionId, long sourceRegionId) implements Step {}
}
