package io.flaredb.pd.schedule;

import static io.flaredb.pd.schedule.SchedulerKind.REPAIR;

import io.flaredb.pd.schedule.Step.AddReplica;
import io.flaredb.pd.schedule.Step.MoveReplica;
import io.flaredb.pd.schedule.Step.RemoveReplica;
import io.flaredb.pd.schedule.Step.TransferLeader;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Gives each region the configured number of replicas, on stores that will stay and in as many
 * zones as possible.
 *
 * <p>The regions with the fewest responsive replicas come first. A lost replica stays in the region
 * until another one replaces it, because its store may still return.
 */
final class RepairScheduler {
    private final SchedulePlan plan;
    private final int replicas;

    RepairScheduler(SchedulePlan plan, int replicas) {
        this.plan = plan;
        this.replicas = replicas;
    }

    RepairScheduler(SchedulePlan plan) {
        this(plan, plan.cluster.replicas());
    }

    void run() {
        List<RegionPlacement> damaged = new ArrayList<>();
        List<RegionPlacement> intact = new ArrayList<>();
        for (RegionPlacement region : plan.regions) {
            if (region.canTakeStep()) {
                int staying = stayingCount(region);
                boolean isDamaged = staying < region.stores.size() || staying < replicas;
                (isDamaged ? damaged : intact).add(region);
            }
        }
        damaged.sort(Comparator.comparingInt(RegionPlacement::responsiveCount));
        for (RegionPlacement region : damaged) {
            if (plan.allowsReplicaStep()) {
                restore(region);
            }
        }
        for (RegionPlacement region : intact) {
            if (!plan.allowsReplicaStep() || !region.isHealthy()) {
                continue;
            }
            if (region.stores.size() == replicas) {
                spreadOverZones(region);
            } else if (plan.cluster.removeSurplus()) {
                removeSurplus(region);
            }
        }
    }

    private static int stayingCount(RegionPlacement region) {
        int count = 0;
        for (StoreLoad store : region.stores) {
            count += RegionPlacement.mustLeave(store.store) ? 0 : 1;
        }
        return count;
    }

    private void restore(RegionPlacement region) {
        List<StoreLoad> leaving =
                region.stores.stream()
                        .filter(store -> RegionPlacement.mustLeave(store.store))
                        .sorted(
                                Comparator.comparing(region::isResponsive)
                                        .thenComparing(region::isLedBy))
                        .toList();
        if (leaving.isEmpty()) {
            StoreLoad target = target(region, null);
            if (target != null) {
                plan.add(region, new AddReplica(REPAIR, region.id(), target.id()));
            }
        }
        for (StoreLoad source : leaving) {
            if (!region.hasStep) {
                replace(region, source);
            }
        }
    }

    private void replace(RegionPlacement region, StoreLoad source) {
        if (region.isLedBy(source) && transferAway(region, source)) {
            return;
        }
        if (!plan.allowsReplicaStep(source)) {
            return;
        }
        StoreLoad successor = successor(region, source);
        if (successor != null) {
            if (plan.allowsReplicaStep(successor)) {
                move(region, source, successor);
            }
        } else if (stayingCount(region) < replicas) {
            StoreLoad target = target(region, source);
            if (target != null) {
                move(region, source, target);
            }
        } else if (canRemove(region, source)) {
            plan.add(region, new RemoveReplica(REPAIR, region.id(), source.id()));
        }
    }

    /** Returns the store that took over the source's address, if the replica should follow it. */
    private @Nullable StoreLoad successor(RegionPlacement region, StoreLoad source) {
        if (source.store.successor() == 0 || source.store.isUp()) {
            return null;
        }
        StoreLoad successor = plan.store(source.store.successor());
        boolean fits =
                successor.store.canReceive()
                        && !region.stores.contains(successor)
                        && region.replicasInZone(successor.store.zone(), source)
                                <= region.zoneNeighbors(source);
        return fits ? successor : null;
    }

    /**
     * Tests whether a surplus replica can go. A responsive one stays while the region would
     * otherwise have fewer responsive replicas than configured, or no responsive majority.
     */
    private boolean canRemove(RegionPlacement region, StoreLoad source) {
        if (!region.isResponsive(source)) {
            return true;
        }
        int responsive = region.responsiveCount() - 1;
        return !region.isLedBy(source)
                && responsive >= replicas
                && responsive > (region.stores.size() - 1) / 2;
    }

    /**
     * Returns the least loaded store in the zones that have the fewest replicas of the region.
     * Returns null if all those stores are at their limit, because a worse zone would need a second
     * move.
     */
    private @Nullable StoreLoad target(RegionPlacement region, @Nullable StoreLoad source) {
        for (int neighbors = 0; neighbors <= region.stores.size(); neighbors++) {
            if (plan.stableTargets.leastLoaded(region, source, neighbors) != null) {
                return plan.freeStableTargets.leastLoaded(region, source, neighbors);
            }
            if (plan.targets.leastLoaded(region, source, neighbors) != null) {
                return plan.freeTargets.leastLoaded(region, source, neighbors);
            }
        }
        return null;
    }

    /** Moves one replica from a zone to another zone that has at least two fewer. */
    private void spreadOverZones(RegionPlacement region) {
        StoreLoad source = mostDispensable(region);
        int sourceNeighbors = region.zoneNeighbors(source);
        for (int neighbors = 0; neighbors < sourceNeighbors; neighbors++) {
            if (plan.stableTargets.leastLoaded(region, source, neighbors) != null) {
                StoreLoad target = plan.freeStableTargets.leastLoaded(region, source, neighbors);
                if (target != null && plan.allowsReplicaStep(source)) {
                    move(region, source, target);
                }
                return;
            }
        }
    }

    private void removeSurplus(RegionPlacement region) {
        StoreLoad source = mostDispensable(region);
        if (plan.allowsReplicaStep(source)) {
            plan.add(region, new RemoveReplica(REPAIR, region.id(), source.id()));
        }
    }

    /** Returns the most loaded follower in the fullest zone, or the leader if it is alone. */
    private static StoreLoad mostDispensable(RegionPlacement region) {
        Comparator<StoreLoad> order =
                Comparator.comparingInt(region::zoneNeighbors)
                        .thenComparing(store -> !region.isLedBy(store))
                        .thenComparing(StoreLoad.LEAST_LOADED_FIRST);
        return Collections.max(region.stores, order);
    }

    /** Moves the leadership off a store. Returns false if no other replica can take it. */
    private boolean transferAway(RegionPlacement region, StoreLoad leader) {
        StoreLoad target =
                region.stores.stream()
                        .filter(store -> store != leader && store.store.canReceive())
                        .filter(region::isResponsive)
                        .min(Comparator.comparingInt(store -> store.leaders))
                        .orElse(null);
        if (target == null) {
            return false;
        }
        if (plan.allowsTransfer(leader) && plan.allowsTransfer(target)) {
            plan.add(region, new TransferLeader(REPAIR, region.id(), leader.id(), target.id()));
        }
        return true;
    }

    private void move(RegionPlacement region, StoreLoad source, StoreLoad target) {
        plan.add(region, new MoveReplica(REPAIR, region.id(), source.id(), target.id()));
    }
}
