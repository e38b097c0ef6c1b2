package io.flaredb.pd.driver;

import io.flaredb.pd.heartbeat.RegionStatsCache;
import io.flaredb.pd.heartbeat.StoreMonitor;
import io.flaredb.pd.metadata.ClusterState;
import io.flaredb.pd.metadata.MetadataStore;
import io.flaredb.pd.metadata.StoreRecord;
import io.flaredb.pd.schedule.SchedulerKind;
import io.flaredb.pd.tso.TimestampOracle;
import io.flaredb.proto.pd.RegionHealth;
import io.flaredb.proto.pd.RegionRoute;
import io.flaredb.proto.pd.ScheduledStep;
import io.flaredb.proto.pd.StoreLifecycle;
import io.flaredb.rpc.monitor.MetricGroup;
import java.util.List;
import java.util.Map;
import java.util.function.Function;

/**
 * Registers the gauges that describe the whole cluster. Only the PD's leader publishes them, so
 * that they can be summed over all processes.
 */
final class ClusterMetrics {
    private static final Map<RegionHealth, String> REGION_HEALTH =
            Map.of(
                    RegionHealth.REGION_HEALTH_HEALTHY, "healthy",
                    RegionHealth.REGION_HEALTH_UNDER_REPLICATED, "under_replicated",
                    RegionHealth.REGION_HEALTH_UNAVAILABLE, "unavailable",
                    RegionHealth.REGION_HEALTH_UNSPECIFIED, "unknown");

    private ClusterMetrics() {}

    static void register(
            MetricGroup metrics,
            MetadataStore metadata,
            StoreMonitor stores,
            RegionStatsCache regions,
            TimestampOracle oracle) {
        REGION_HEALTH.forEach((health, label) ->
                metrics.gauge(
                        "flaredb.cluster.regions",
                        "Regions of the cluster",
                        () -> countRegions(metadata.current(), regions, health),
                        "health",
                        label));
        for (String state : List.of("up", "disconnected", "down", "decommissioned")) {
            metrics.gauge(
                    "flaredb.cluster.stores",
                    "Stores of the cluster",
                    () ->
                            count(
                                    metadata.current().stores(),
                                    store -> stateOf(store, stores),
                                    state),
                    "state",
                    state);
        }
        metrics.gauge(
                "flaredb.cluster.inconsistencies",
                "Unresolved findings that a store's data differs from that of other stores",
                () ->
                        metadata.current().stores().values().stream()
                                .mapToDouble(store -> store.stats().getInconsistenciesCount())
                                .sum());
        for (SchedulerKind kind : SchedulerKind.values()) {
            String name = kind.label();
            metrics.flag(
                    "flaredb.scheduler.paused",
                    "1 while the scheduler is paused",
                    () -> metadata.current().config().getPausedSchedulersList().contains(name),
                    "scheduler",
                    name);
            metrics.gauge(
                    "flaredb.scheduler.steps.in.flight",
                    "Scheduler steps that have started and not ended",
                    () -> count(metadata.current().steps(), ScheduledStep::getScheduler, name),
                    "scheduler",
                    name);
        }
        metrics.gauge(
                "flaredb.tso.ahead.seconds",
                "How far the next timestamp is ahead of the clock",
                () -> oracle.aheadMillis() / 1e3);
        metrics.gauge(
                "flaredb.backup.last.success.timestamp.seconds",
                "When the last backup was completed, in seconds since 1970; 0 if there is none",
                () -> metadata.current().lastBackupMillis() / 1e3);
    }

    private static <T> double count(Map<Long, T> all, Function<T, String> labelOf, String label) {
        return (double) all.values().stream().map(labelOf).filter(label::equals).count();
    }

    private static double countRegions(
            ClusterState state, RegionStatsCache regions, RegionHealth health) {
        int count = 0;
        for (RegionRoute stored : state.regions()) {
            RegionRoute.Builder route = stored.toBuilder();
            regions.addTo(route, state.config().getReplicas());
            if (route.getHealth() == health) {
                count++;
            }
        }
        return count;
    }

    /** A decommissioned store may be stopped, so it never counts as down. */
    private static String stateOf(StoreRecord store, StoreMonitor stores) {
        if (store.lifecycle() == StoreLifecycle.STORE_LIFECYCLE_DECOMMISSIONED) {
            return "decommissioned";
        }
        return switch (stores.stateOf(store.id())) {
            case STORE_STATE_UP -> "up";
            case STORE_STATE_DOWN -> "down";
            case STORE_STATE_DISCONNECTED, STORE_STATE_UNSPECIFIED, UNRECOGNIZED -> "disconnected";
        };
    }
}
