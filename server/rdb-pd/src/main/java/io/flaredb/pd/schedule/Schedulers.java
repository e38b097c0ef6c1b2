package io.flaredb.pd.schedule;

import java.util.Collection;
import java.util.List;

/**
 * The entry point of the schedulers. All methods are pure functions and are thread-safe.
 *
 * <p>Every plan follows these rules:
 *
 * <ul>
 *   <li>A region gets a step only if it has a leader, a responsive majority and no step in flight.
 *       It keeps a responsive majority at each stage of the step.
 *   <li>Only a store that is up, writable and not being decommissioned receives a replica or a
 *       leader. Only a responsive replica becomes the leader.
 *   <li>A region is balanced only if all its replicas are responsive and none has to move.
 *   <li>A balancing step reduces the difference between two stores by more than the load that it
 *       moves, counting the steps in flight, and never concentrates a region in fewer zones. Each
 *       such step lowers the variance of the loads, so balancing ends and cannot oscillate.
 * </ul>
 */
public final class Schedulers {
    private Schedulers() {}

    /**
     * Returns the steps to start now, in addition to those in flight. The same input, in the same
     * order, always yields the same steps. The time is about linear in the number of replicas.
     */
    public static List<Step> plan(ClusterView cluster) {
        var plan = new SchedulePlan(cluster);
        for (SchedulerKind kind : SchedulerKind.values()) {
            if (!cluster.paused().contains(kind)) {
                switch (kind) {
                    case REPAIR -> new RepairScheduler(plan).run();
                    case SPLIT -> {}
                    case MERGE -> new MergeScheduler(plan).run();
                    case BALANCE_REPLICAS -> new ReplicaBalancer(plan).run();
                    case BALANCE_LEADERS -> new LeaderBalancer(plan).run();
                }
            }
        }
        return plan.steps();
    }

    /**
     * Returns how many more stores the cluster needs before a store can be decommissioned, or 0 if
     * enough remain. Only stores that are up, writable and not being decommissioned count.
     */
    public static int storesMissingToDecommission(
            long storeId, Collection<StoreView> stores, int replicas) {
        long remaining =
                stores.stream()
                        .filter(store -> store.id() != storeId && store.canReceive())
                        .count();
        return (int) Math.max(0, replicas - remaining);
    }
}
