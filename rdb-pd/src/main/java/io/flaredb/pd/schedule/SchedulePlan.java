package io.flaredb.pd.schedule;

import io.flaredb.pd.schedule.Step.AddReplica;
import io.flaredb.pd.schedule.Step.MoveReplica;
import io.flaredb.pd.schedule.Step.RemoveReplica;
import io.flaredb.pd.schedule.Step.TransferLeader;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/**
 * The working state of one planning round: the steps chosen so far, and the load that each store
 * will have when they and the steps in flight have finished.
 */
final class SchedulePlan {
    final ClusterView cluster;
    final List<RegionPlacement> regions = new ArrayList<>();

    /** The stores that may receive a replica, whether or not they are at their step limit. */
    final TargetIndex targets = new TargetIndex(load -> load.store.canReceive());

    /** The stores that may receive a replica now. */
    final TargetIndex freeTargets =
            new TargetIndex(load -> load.store.canReceive() && allowsReplicaStep(load));

    /** As {@link #targets}, but without flapping stores. */
    final TargetIndex stableTargets = new TargetIndex(StoreLoad::isBalanceTarget);

    /** As {@link #freeTargets}, but without flapping stores. */
    final TargetIndex freeStableTargets =
            new TargetIndex(load -> load.isBalanceTarget() && allowsReplicaStep(load));

    private final List<TargetIndex> indexes =
            List.of(targets, freeTargets, stableTargets, freeStableTargets);
    private final Map<Long, StoreLoad> stores = new LinkedHashMap<>();
    private final List<Step> steps = new ArrayList<>();
    private int replicaSteps;
    private int transfers;

    SchedulePlan(ClusterView cluster) {
        this.cluster = cluster;
        cluster.stores().forEach(store -> stores.put(store.id(), new StoreLoad(store)));
        Map<Long, Step> inFlight = new HashMap<>();
        cluster.inFlight().forEach(step -> inFlight.put(step.regionId(), step));
        cluster.regions().forEach(this::addRegion);
        for (StoreLoad store : stores.values()) {
            indexes.forEach(index -> index.offer(store));
        }
        for (RegionPlacement region : regions) {
            Step step = inFlight.get(region.id());
            if (step != null) {
                account(region, step);
            }
        }
    }

    private void addRegion(RegionView view) {
        var region = new RegionPlacement(view, new ArrayList<>(view.stores().size()));
        for (Long id : view.stores()) {
            StoreLoad store = store(id);
            region.stores.add(store);
            store.replicas++;
            if (region.isLedBy(store)) {
                store.leaders++;
                store.led.add(region);
            } else {
                store.followed.add(region);
            }
        }
        regions.add(region);
    }

    /** Returns a store. A store that is not registered counts as down. */
    StoreLoad store(Long id) {
        return stores.computeIfAbsent(id, SchedulePlan::unregistered);
    }

    private static StoreLoad unregistered(long id) {
        return new StoreLoad(
                new StoreView(id, StoreView.Liveness.DOWN, "", false, false, 0, false));
    }

    Collection<StoreLoad> stores() {
        return stores.values();
    }

    List<Step> steps() {
        return List.copyOf(steps);
    }

    boolean allowsReplicaStep() {
        return replicaSteps < cluster.limits().replicaSteps();
    }

    /** Tests a store's limit. A store that is not up does no work for a step, so it has none. */
    boolean allowsReplicaStep(StoreLoad store) {
        return !store.store.isUp() || store.replicaSteps < cluster.limits().replicaStepsPerStore();
    }

    boolean allowsTransfer(StoreLoad store) {
        return transfers < cluster.limits().transfers()
                && store.transfers < cluster.limits().transfersPerStore();
    }

    void add(RegionPlacement region, Step step) {
        steps.add(step);
        account(region, step);
    }

    private void account(RegionPlacement region, Step step) {
        region.hasStep = true;
        switch (step) {
            case AddReplica add -> {
                replicaSteps++;
                accountReplica(region, add.to(), true);
            }
            case MoveReplica move -> {
                replicaSteps++;
                accountReplica(region, move.to(), true);
                accountReplica(region, move.from(), false);
            }
            case RemoveReplica remove -> {
                replicaSteps++;
                accountReplica(region, remove.from(), false);
            }
            case TransferLeader transfer -> {
                transfers++;
                store(transfer.from()).transfers++;
                store(transfer.to()).transfers++;
                store(transfer.to()).leaders++;
                if (region.view.leader() != 0) {
                    store(region.view.leader()).leaders--;
                }
            }
        }
    }

    /** Counts one half of a replica step, which the region may already reflect. */
    private void accountReplica(RegionPlacement region, long storeId, boolean present) {
        StoreLoad store = store(storeId);
        indexes.forEach(index -> index.remove(store));
        store.replicaSteps++;
        if (region.stores.contains(store) != present) {
            store.replicas += present ? 1 : -1;
        }
        indexes.forEach(index -> index.offer(store));
    }
}
