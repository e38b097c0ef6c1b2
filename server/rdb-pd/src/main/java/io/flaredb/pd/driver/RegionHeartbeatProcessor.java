package io.flaredb.pd.driver;

import io.flaredb.pd.PlacementDriverException;
import io.flaredb.pd.activity.ActivityTracker;
import io.flaredb.pd.execution.StepCoordinator;
import io.flaredb.pd.heartbeat.RegionStatsCache;
import io.flaredb.pd.metadata.ClusterState;
import io.flaredb.pd.metadata.MetadataStore;
import io.flaredb.proto.limit.HeartbeatLimits;
import io.flaredb.proto.pd.RegionHeartbeatRequest;
import io.flaredb.proto.pd.RegionHeartbeatResponse;
import io.flaredb.proto.pd.RegionRoute;
import io.flaredb.proto.pd.TrafficRates;
import io.flaredb.storage.RawEntry;
import java.util.ArrayList;
import java.util.List;

/**
 * Processes a store's region heartbeats, with one commit for all of their new leaders and peers.
 * Thread-safe.
 */
public final class RegionHeartbeatProcessor {
    private final ClusterId clusterId;
    private final StoreEventLog storeEvents;
    private final MetadataStore metadata;
    private final RouteUpdater routes;
    private final RouteDisputes disputes;
    private final RegionStatsCache stats;
    private final ActivityTracker activity;
    private final StepCoordinator steps;

    RegionHeartbeatProcessor(
            ClusterId clusterId,
            StoreEventLog storeEvents,
            MetadataStore metadata,
            RouteUpdater routes,
            RouteDisputes disputes,
            RegionStatsCache stats,
            ActivityTracker activity,
            StepCoordinator steps) {
        this.clusterId = clusterId;
        this.storeEvents = storeEvents;
        this.metadata = metadata;
        this.routes = routes;
        this.disputes = disputes;
        this.stats = stats;
        this.activity = activity;
        this.steps = steps;
    }

    /**
     * Records a heartbeat from a region's leader. Information from a stale term or epoch is
     * ignored. {@link RouteDisputes} describes the exception.
     *
     * @return the next instruction of the region's scheduler step, if it has one
     */
    public RegionHeartbeatResponse process(RegionHeartbeatRequest request) {
        return storeEvents.handleHeartbeat(
                request.getLeader().getStoreId(),
                request.getIncarnation(),
                request.getRegion().getId(),
                () -> accept(List.of(request)).getFirst());
    }

    /**
     * Records several heartbeats. An invalid one gets a response with a rejection, and does not
     * affect the others.
     */
    public List<RegionHeartbeatResponse> processAll(List<RegionHeartbeatRequest> requests) {
        RequestLimits.checkAtMost(
                "the number of heartbeats", requests.size(), HeartbeatLimits.MAX_BATCH_REGIONS);
        try {
            return accept(requests);
        } catch (PlacementDriverException.InvalidRequest e) {
            return requests.stream().map(this::acceptOrReject).toList();
        }
    }

    private RegionHeartbeatResponse acceptOrReject(RegionHeartbeatRequest request) {
        try {
            return process(request);
        } catch (PlacementDriverException.InvalidRequest e) {
            return RegionHeartbeatResponse.newBuilder()
                    .setRejection(String.valueOf(e.getMessage()))
                    .build();
        }
    }

    /**
     * Returns a response for each heartbeat, or throws if one is invalid. In that case no step has
     * advanced.
     */
    private List<RegionHeartbeatResponse> accept(List<RegionHeartbeatRequest> heartbeats) {
        for (RegionHeartbeatRequest heartbeat : heartbeats) {
            clusterId.require(heartbeat.getClusterId());
            StoreChecks.requireIncarnation(
                    metadata.current().requireStore(heartbeat.getLeader().getStoreId()),
                    heartbeat.getIncarnation());
        }
        heartbeats.forEach(RequestLimits::check);
        heartbeats.forEach(heartbeat -> routes.report(heartbeat.getRegion()));
        ClusterState after = metadata.change(state -> decide(state, heartbeats));
        // Before any of them starts the schedulers, which must avoid a store that is stopping.
        for (RegionHeartbeatRequest heartbeat : heartbeats) {
            RegionRoute route = after.findRoute(heartbeat.getRegion());
            if (route != null && route.hasLeader()) {
                steps.onLeader(route.getRegion().getId(), route.getLeader().getStoreId());
            }
        }
        return heartbeats.stream().map(heartbeat -> respond(after, heartbeat)).toList();
    }

    private List<RawEntry> decide(ClusterState state, List<RegionHeartbeatRequest> heartbeats) {
        ClusterState next = state;
        List<RawEntry> records = new ArrayList<>();
        for (RegionHeartbeatRequest heartbeat : heartbeats) {
            List<RawEntry> change =
                    new RegionHeartbeatHandler(heartbeat)
                            .decide(next, disputes.overridesRoute(heartbeat));
            next = next.after(change);
            records.addAll(change);
        }
        return records;
    }

    private RegionHeartbeatResponse respond(ClusterState state, RegionHeartbeatRequest heartbeat) {
        RegionRoute route = state.findRoute(heartbeat.getRegion());
        if (route == null) {
            return RegionHeartbeatResponse.getDefaultInstance();
        }
        RegionHeartbeatHandler handler = new RegionHeartbeatHandler(heartbeat);
        if (handler.isFromLeader(route)) {
            stats.update(
                    heartbeat,
                    activity.ratesOf(route.getRegion()).orElse(TrafficRates.getDefaultInstance()));
        }
        if (!handler.isCurrent(route)) {
            disputes.dispute(heartbeat);
            return RegionHeartbeatResponse.getDefaultInstance();
        }
        disputes.end(route.getRegion().getId());
        return steps.onHeartbeat(heartbeat);
    }
}
