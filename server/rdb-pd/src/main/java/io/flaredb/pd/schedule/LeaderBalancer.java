package io.flaredb.pd.schedule;

import java.util.function.BiPredicate;
import java.util.function.ToLongFunction;

/**
 * Transfers leaderships to even out first the requests to hot regions, and then the number of
 * leaders per store.
 */
final class LeaderBalancer {
    /** Differences below this share of a store's requests are normal fluctuation. */
    private static final double RATE_TOLERANCE = 0.25;

    private final SchedulePlan plan;

    LeaderBalancer(SchedulePlan plan) {
        this.plan = plan;
    }

    void run() {
        balance(store -> store.hotRate, this::trySpreadRequests);
        balance(store -> store.leaders, this::trySpreadLeaders);
    }

    private void balance(
            ToLongFunction<StoreLoad> load, BiPredicate<StoreLoad, RegionPlacement> tryStep) {
        BalanceQueue.run(
                plan.stores(), load, store -> store.led.iterator(), plan::allowsTransfer, tryStep);
    }

    private boolean trySpreadRequests(StoreLoad source, RegionPlacement region) {
        if (region.hotRate() == 0) {
            return false;
        }
        StoreLoad target = leastLoaded(region, source, store -> store.hotRate);
        long difference = source.hotRate - target.hotRate;
        return BalanceQueue.isWorthMoving(region.hotRate(), difference)
                && difference > source.hotRate * RATE_TOLERANCE
                && tryTransfer(region, source, target);
    }

    private boolean trySpreadLeaders(StoreLoad source, RegionPlacement region) {
        StoreLoad target = leastLoaded(region, source, store -> store.leaders);
        boolean concentratesRequests =
                region.hotRate() > 0 && target.hotRate + region.hotRate() > source.hotRate;
        return BalanceQueue.isWorthMoving(1, source.leaders - target.leaders)
                && !concentratesRequests
                && tryTransfer(region, source, target);
    }

    private static StoreLoad leastLoaded(
            RegionPlacement region, StoreLoad source, ToLongFunction<StoreLoad> load) {
        StoreLoad target = source;
        for (StoreLoad store : region.stores) {
            if (store.isBalanceTarget() && load.applyAsLong(store) < load.applyAsLong(target)) {
                target = store;
            }
        }
        return target;
    }

    private boolean tryTransfer(RegionPlacement region, StoreLoad source, StoreLoad target) {
        if (!plan.allowsTransfer(target)
                || region.stores.size() < plan.cluster.replicas()
                || !region.isHealthy()) {
            return false;
        }
        plan.add(
                region,
                new Step.TransferLeader(
                        SchedulerKind.BALANCE_LEADERS, region.id(), source.id(), target.id()));
        return true;
    }
}
