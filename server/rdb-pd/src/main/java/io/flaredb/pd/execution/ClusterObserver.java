package io.flaredb.pd.execution;

import io.flaredb.pd.heartbeat.RegionStatsCache;
import io.flaredb.pd.heartbeat.StoreMonitor;
import io.flaredb.pd.metadata.ClusterState;
import io.flaredb.pd.metadata.StoreRecord;
import io.flaredb.pd.schedule.ClusterView;
import io.flaredb.pd.schedule.DiskUsage;
import io.flaredb.pd.schedule.RegionView;
import io.flaredb.pd.schedule.SchedulerKind;
import io.flaredb.pd.schedule.StepLimits;
import io.flaredb.pd.schedule.StoreView;
import io.flaredb.proto.limit.HeartbeatLimits;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.pd.Inconsistency;
import io.flaredb.proto.pd.RegionRoute;
import io.flaredb.proto.pd.RegionSettings;
import io.flaredb.proto.pd.StoreState;
import io.flaredb.proto.pd.StoreStats;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import java.util.stream.Collectors;

/** Combines the metadata and the heartbeats into the input of the schedulers. Thread-safe. */
final class ClusterObserver {
    private final StoreMonitor storeMonitor;
    private final RegionStatsCache regionStats;
    private final StoreStability stability;
    private final MergeTimer mergeTimer;
    private final Supplier<RegionSettings> regionSettings;
    private final LongSupplier nanoClock;
    private final long termStartNanos;

    ClusterObserver(
            StoreMonitor storeMonitor,
            RegionStatsCache regionStats,
            StoreStability stability,
            MergeTimer mergeTimer,
            Supplier<RegionSettings> regionSettings,
            LongSupplier nanoClock,
            long termStartNanos) {
        this.storeMonitor = storeMonitor;
        this.regionStats = regionStats;
        this.stability = stability;
        this.mergeTimer = mergeTimer;
        this.regionSettings = regionSettings;
        this.nanoClock = nanoClock;
        this.termStartNanos = termStartNanos;
    }

    RegionSettings regionSettings() {
        return regionSettings.get();
    }

    /** Returns whether the term is so new that healthy stores may not have reported yet. */
    boolean isWarmingUp() {
        return nanoClock.getAsLong() - termStartNanos < StoreStability.SETTLING_TIME.toNanos();
    }

    /** The step of a region without a leader cannot proceed, so it does not use up the limits. */
    ClusterView cluster(ClusterState state) {
        boolean isWarmingUp = isWarmingUp();
        return new ClusterView(
                stores(state),
                regions(state),
                state.steps().values().stream()
                        .filter(step -> isWarmingUp || regionStats.hasLeader(step.getRegionId()))
                        .filter(StepMapper::isKnown)
                        .map(StepMapper::fromProto)
                        .toList(),
                state.config().getReplicas(),
                state.config().getRemovingSurplus(),
                state.config().getPausedSchedulersList().stream()
                        .flatMap(name -> SchedulerKind.ofLabel(name).stream())
                        .collect(Collectors.toSet()),
                StepLimits.DEFAULT,
                regionSettings.get().getMaxSizeBytes());
    }

    /** Returns the stores that {@linkplain #mayBeUp may be up}, as if they were. */
    List<StoreView> storesAssumedUp(ClusterState state) {
        return stores(state).stream()
                .filter(this::mayBeUp)
                .map(store ->
                        new StoreView(
                                store.id(),
                                StoreState.STORE_STATE_UP,
                                store.zone(),
                                store.writable(),
                                store.decommissioning(),
                                store.successor(),
                                store.flapping(),
                                store.disk()))
                .toList();
    }

    private List<StoreView> stores(ClusterState state) {
        return state.stores().keySet().stream().map(id -> store(state, id)).toList();
    }

    /** Returns the view of a store. A store that is not registered is down. */
    StoreView store(ClusterState state, long id) {
        StoreRecord store = state.stores().get(id);
        if (store == null) {
            return StoreView.unregistered(id);
        }
        StoreStats stats = storeMonitor.withLatestHeartbeat(store).stats();
        StoreRecord successor = state.successorOf(id);
        return new StoreView(
                id,
                storeMonitor.stateOf(id),
                store.zone(),
                !store.hasStats() || store.stats().getWritable(),
                !store.isActive(),
                successor == null ? 0 : successor.id(),
                !stability.isStable(id),
                new DiskUsage(stats.getCapacityBytes(), stats.getAvailableBytes()));
    }

    /** Returns whether a store is up, or may be up without having reported in this term yet. */
    boolean mayBeUp(StoreView store) {
        return store.liveness() == StoreState.STORE_STATE_UP
                || (store.liveness() == StoreState.STORE_STATE_DISCONNECTED
                        && store.successor() == 0
                        && isWarmingUp());
    }

    private List<RegionView> regions(ClusterState state) {
        Duration mergeDelay = Duration.ofMillis(regionSettings.get().getMergeDelayMs());
        List<RegionView> regions = new ArrayList<>(state.regions().size());
        Set<Long> disputed = disputedRegionIds(state);
        boolean leftMayMerge = false;
        for (RegionRoute route : state.regions()) {
            boolean mayMerge = mergeTimer.mayMerge(route.getRegion().getId(), mergeDelay);
            regions.add(
                    region(
                            route,
                            leftMayMerge && mayMerge && route.getRegion().getAutoMerge(),
                            disputed));
            leftMayMerge = mayMerge;
        }
        return regions;
    }

    /**
     * Returns the regions whose replicas differ without a majority. A step could delete the correct
     * replica, or give a wrong one the majority by copying it. These regions therefore appear to
     * have no leader, which excludes them from all steps. A store that is down cannot withdraw its
     * finding, and the other stores report their own.
     */
    private Set<Long> disputedRegionIds(ClusterState state) {
        Set<Long> disputed = new HashSet<>();
        for (StoreRecord store : state.stores().values()) {
            List<Long> reported =
                    store.stats().getInconsistenciesList().stream()
                            .filter(finding -> !finding.getRebuilding())
                            .map(Inconsistency::getRegionId)
                            .toList();
            if (reported.isEmpty()
                    || store(state, store.id()).liveness() == StoreState.STORE_STATE_DOWN) {
                continue;
            }
            boolean mayOmitSome = reported.size() == HeartbeatLimits.MAX_INCONSISTENCIES;
            state.regionsOn(store.id())
                    .map(Region::getId)
                    .filter(id -> mayOmitSome || reported.contains(id))
                    .forEach(disputed::add);
        }
        return disputed;
    }

    private RegionView region(RegionRoute route, boolean mayJoinLeft, Set<Long> disputed) {
        long id = route.getRegion().getId();
        Set<Long> unresponsivePeers = regionStats.unresponsivePeerIds(id);
        List<Long> stores = new ArrayList<>();
        Set<Long> unresponsive = new HashSet<>();
        for (Peer peer : route.getRegion().getPeersList()) {
            stores.add(peer.getStoreId());
            if (unresponsivePeers.contains(peer.getId())) {
                unresponsive.add(peer.getStoreId());
            }
        }
        return new RegionView(
                id,
                stores,
                regionStats.hasLeader(id) && !disputed.contains(id)
                        ? route.getLeader().getStoreId()
                        : 0,
                unresponsive,
                regionStats.loadOf(route.getRegion()),
                mayJoinLeft);
    }
}
