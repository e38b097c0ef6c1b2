package io.flaredb.pd.schedule;

/**
 * Merges neighbors that together have less than half of the maximum size. The result must double
 * before it is split, and the parts of a split must halve before they are merged.
 *
 * <p>A merge needs both regions on the same stores, so the smaller one moves first. The pairs do
 * not depend on the steps in flight, so successive rounds work on the same pairs.
 */
final class MergeScheduler {
    private final SchedulePlan plan;

    MergeScheduler(SchedulePlan plan) {
        this.plan = plan;
    }

    void run() {
        int lastPaired = -1;
        for (int i = 1; i < plan.regions.size(); i++) {
            RegionPlacement left = plan.regions.get(i - 1);
            RegionPlacement right = plan.regions.get(i);
            if (!shouldMerge(left, right)) {
                continue;
            }
            // A region without a partner in this round gets one later, so balancing skips it too.
            left.awaitsMerge = true;
            right.awaitsMerge = true;
            if (lastPaired != i - 1
                    && left.view.load().isMeasured()
                    && right.view.load().isMeasured()) {
                lastPaired = i;
                advance(left, right);
            }
        }
    }

    private boolean shouldMerge(RegionPlacement left, RegionPlacement right) {
        return right.view.mayJoinLeft()
                && left.sizeBytes() < plan.cluster.regionMaxSizeBytes() / 2 - right.sizeBytes();
    }

    private void advance(RegionPlacement left, RegionPlacement right) {
        if (!left.isHealthy() || !right.isHealthy() || left.stores.size() != right.stores.size()) {
            return;
        }
        if (!left.stores.containsAll(right.stores)) {
            RegionPlacement smaller = left.sizeBytes() < right.sizeBytes() ? left : right;
            moveTowards(smaller, smaller == left ? right : left);
        } else if (plan.allowsMerge()) {
            plan.add(left, new Step.Merge(SchedulerKind.MERGE, left.id(), right.id()));
            right.hasStep = true;
        }
    }

    private void moveTowards(RegionPlacement region, RegionPlacement other) {
        for (StoreLoad source : region.stores) {
            for (StoreLoad target : other.stores) {
                if (!other.stores.contains(source)
                        && !region.stores.contains(target)
                        && canMove(region, source, target)) {
                    plan.add(
                            region,
                            new Step.MoveReplica(
                                    SchedulerKind.MERGE, region.id(), source.id(), target.id()));
                    return;
                }
            }
        }
    }

    /** The repair scheduler would undo a move that concentrates the region in fewer zones. */
    private boolean canMove(RegionPlacement region, StoreLoad source, StoreLoad target) {
        return plan.allowsReplicaStep()
                && plan.allowsReplicaStep(source)
                && plan.allowsReplicaStep(target)
                && target.isBalanceTarget()
                && target.store.disk().fits(region.sizeBytes())
                && region.replicasInZone(target.store.zone(), source)
                        <= region.zoneNeighbors(source);
    }
}
