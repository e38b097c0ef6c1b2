package io.flaredb.pd.schedule;

import io.flaredb.pd.schedule.Step.TransferLeader;

/** Evens out the number of leaders per store by transferring leaderships to followers. */
final class LeaderBalancer {
    private final SchedulePlan plan;

    LeaderBalancer(SchedulePlan plan) {
        this.plan = plan;
    }

    void run() {
        BalanceQueue.run(
                plan.stores(),
                store -> store.leaders,
                store -> store.led.iterator(),
                plan::allowsTransfer,
                this::tryTransfer);
    }

    private boolean tryTransfer(StoreLoad source, RegionPlacement region) {
        StoreLoad target = source;
        for (StoreLoad store : region.stores) {
            if (store.isBalanceTarget() && store.leaders < target.leaders) {
                target = store;
            }
        }
        if (source.leaders - target.leaders < BalanceQueue.MIN_DIFFERENCE
                || !plan.allowsTransfer(target)
                || region.stores.size() < plan.cluster.replicas()
                || !region.isHealthy()) {
            return false;
        }
        plan.add(
                region,
                new TransferLeader(
                        SchedulerKind.BALANCE_LEADERS, region.id(), source.id(), target.id()));
        return true;
    }
}
