package io.flaredb.pd.schedule;

import static io.flaredb.pd.schedule.BalanceQueue.MIN_DIFFERENCE;

import io.flaredb.pd.schedule.Step.MoveReplica;
import java.util.stream.Stream;

/**
 * Evens out the number of replicas per store, as far as the zones allow. It prefers to move
 * followers, because moving a leader also interrupts the region's requests.
 */
final class ReplicaBalancer {
    private final SchedulePlan plan;

    ReplicaBalancer(SchedulePlan plan) {
        this.plan = plan;
    }

    void run() {
        BalanceQueue.run(
                plan.stores(),
                store -> store.replicas,
                store -> Stream.concat(store.followed.stream(), store.led.stream()).iterator(),
                this::canGive,
                this::tryMove);
    }

    private boolean canGive(StoreLoad source) {
        return plan.allowsReplicaStep()
                && plan.allowsReplicaStep(source)
                && source.replicas - MIN_DIFFERENCE >= plan.freeStableTargets.fewestReplicas();
    }

    private boolean tryMove(StoreLoad source, RegionPlacement region) {
        if (region.stores.size() != plan.cluster.replicas() || !region.isHealthy()) {
            return false;
        }
        int neighbors = region.zoneNeighbors(source);
        StoreLoad target = plan.freeStableTargets.leastLoaded(region, source, neighbors);
        if (target == null || source.replicas - target.replicas < MIN_DIFFERENCE) {
            return false;
        }
        // While a much emptier store is at its limit, wait for it. Otherwise the replica would
        // probably be copied twice.
        StoreLoad emptiest = plan.stableTargets.leastLoaded(region, source, neighbors);
        if (emptiest != null
                && target.replicas - emptiest.replicas >= source.replicas - target.replicas) {
            return false;
        }
        plan.add(
                region,
                new MoveReplica(
                        SchedulerKind.BALANCE_REPLICAS, region.id(), source.id(), target.id()));
        return true;
    }
}
