package io.flaredb.pd.schedule;

import io.flaredb.pd.schedule.DiskUsage.Level;
import java.util.Comparator;
import java.util.List;
import java.util.stream.Stream;

/**
 * Evens out the bytes per store, as far as the zones and the disks allow. It prefers to move
 * followers, because moving a leader also interrupts the region's requests.
 */
final class ReplicaBalancer {
    /** Differences below this share of a store's data are within the error of the estimates. */
    private static final double TOLERANCE = 0.05;

    private final SchedulePlan plan;

    ReplicaBalancer(SchedulePlan plan) {
        this.plan = plan;
    }

    void run() {
        BalanceQueue.run(
                plan.stores(),
                store -> store.diskLevel() == Level.LOW ? Long.MAX_VALUE : store.weight,
                store ->
                        Stream.concat(largestFirst(store.followed), largestFirst(store.led))
                                .iterator(),
                this::canGive,
                this::tryMove);
    }

    private static Stream<RegionPlacement> largestFirst(List<RegionPlacement> regions) {
        return regions.stream().sorted(Comparator.comparingLong(region -> -region.weight));
    }

    private boolean canGive(StoreLoad source) {
        return plan.allowsReplicaStep()
                && plan.allowsReplicaStep(source)
                && (source.diskLevel() == Level.LOW
                        || isImbalance(
                                source, source.weight - plan.freeStableTargets.lowestWeight()));
    }

    /**
     * A difference of about one typical region is unavoidable, and must not move all the small
     * ones.
     */
    private boolean isImbalance(StoreLoad source, long difference) {
        return BalanceQueue.isWorthMoving(plan.typicalWeight, difference)
                && difference > source.sizeBytes * TOLERANCE;
    }

    private boolean tryMove(StoreLoad source, RegionPlacement region) {
        if (region.stores.size() != plan.cluster.replicas()
                || !region.isHealthy()
                || region.awaitsMerge
                || !region.view.load().isMeasured()) {
            return false;
        }
        StoreLoad target =
                plan.freeStableTargets.leastLoaded(region, source, region.zoneNeighbors(source));
        if (target == null
                || target.diskLevel().compareTo(source.diskLevel()) > 0
                || !target.store.disk().fits(region.sizeBytes())) {
            return false;
        }
        boolean relievesDisk =
                source.diskLevel() == Level.LOW
                        && target.diskLevel() == Level.AMPLE
                        && region.sizeBytes() > 0;
        if (!relievesDisk && !improvesBalance(region, source, target)) {
            return false;
        }
        plan.add(
                region,
                new Step.MoveReplica(
                        SchedulerKind.BALANCE_REPLICAS, region.id(), source.id(), target.id()));
        return true;
    }

    private boolean improvesBalance(RegionPlacement region, StoreLoad source, StoreLoad target) {
        long difference = source.weight - target.weight;
        if (!isImbalance(source, difference)
                || !BalanceQueue.isWorthMoving(region.weight, difference)) {
            return false;
        }
        // While a much emptier store is at its limit, wait for it. Otherwise the replica would
        // probably be copied twice.
        StoreLoad emptiest =
                plan.stableTargets.leastLoaded(region, source, region.zoneNeighbors(source));
        return emptiest == null || target.weight - emptiest.weight < difference;
    }
}
