package io.flaredb.pd.driver;

import io.flaredb.pd.heartbeat.RegionStatsCache;
import io.flaredb.pd.metadata.ClusterState;
import io.flaredb.pd.metadata.MetadataCodec;
import io.flaredb.proto.epoch.RegionEpochs;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.meta.RegionEpoch;
import io.flaredb.proto.pd.RegionHeartbeatRequest;
import io.flaredb.proto.pd.RegionRoute;
import io.flaredb.storage.RawEntry;
import java.util.List;

/**
 * Validates a region heartbeat and decides which metadata to persist: a newer region descriptor,
 * leader or term. Statistics go to {@link RegionStatsCache} instead.
 *
 * <p>The descriptor is ordered by epoch and the leader by term, independently of each other. A new
 * leader may not yet have applied the descriptor that its predecessor reported, and heartbeats can
 * be delayed. Stale information is ignored. Only {@link RangeChangeAssembler} changes key ranges.
 */
final class RegionHeartbeatHandler {
    private final RegionHeartbeatRequest heartbeat;

    RegionHeartbeatHandler(RegionHeartbeatRequest heartbeat) {
        this.heartbeat = heartbeat;
    }

    /**
     * Computes the metadata change for this heartbeat, or throws to reject it.
     *
     * @param overridesRoute whether to disregard the stored epoch and term; see {@link
     *     RouteDisputes}
     */
    List<RawEntry> decide(ClusterState state, boolean overridesRoute) {
        Region region = heartbeat.getRegion();
        RegionRoute known = state.findRoute(region);
        if (known == null) { // merged away, or the other part of its split is still unknown
            return List.of();
        }
        if (!region.getPeersList().contains(heartbeat.getLeader())) {
            throw RegionValidator.invalid(region, "its leader is not one of its peers");
        }
        boolean hasSameRange =
                ClusterState.rangeOf(region).equals(ClusterState.rangeOf(known.getRegion()));
        RegionRoute route =
                withLeader(
                        overridesRoute && hasSameRange
                                ? reportedRoute(state)
                                : withRegion(known, state));
        return route.equals(known)
                ? List.of()
                : List.of(
                        MetadataCodec.region(route),
                        MetadataCodec.nextPeerId(state, List.of(route)));
    }

    /** Returns whether the heartbeat came from the leader in the updated route. */
    boolean isFromLeader(RegionRoute route) {
        return route.getTerm() == heartbeat.getTerm()
                && route.getLeader().equals(heartbeat.getLeader());
    }

    /**
     * Returns whether the heartbeat matches both the leader and the descriptor in the updated
     * route.
     */
    boolean isCurrent(RegionRoute route) {
        return isFromLeader(route) && route.getRegion().equals(heartbeat.getRegion());
    }

    private RegionRoute reportedRoute(ClusterState state) {
        Region region = heartbeat.getRegion();
        RegionValidator.check(region, state);

        return RegionRoute.newBuilder().setRegion(region).build();
    }

    private RegionRoute withRegion(RegionRoute known, ClusterState state) {
        Region region = heartbeat.getRegion();
        RegionEpoch knownEpoch = known.getRegion().getEpoch();
        if (RegionEpochs.isStale(region, known.getRegion())
                || RegionEpochs.compareRanges(region, known.getRegion()) > 0) {
            return known;
        }
        if (region.getEpoch().equals(knownEpoch)) {
            checkSame(region, known.getRegion());
            return known;
        }
        RegionValidator.check(region, state);
        if (!region.getEndKey().equals(known.getRegion().getEndKey())) {
            throw RegionValidator.invalid(
                    region, "its key range has changed without a new version");
        }
        RegionRoute.Builder next = known.toBuilder().setRegion(region);
        if (!region.getPeersList().contains(known.getLeader())) {
            next.clearLeader();
        }
        return next.build();
    }

    private RegionRoute withLeader(RegionRoute known) {
        if (Long.compareUnsigned(heartbeat.getTerm(), known.getTerm()) < 0
                || !known.getRegion().getPeersList().contains(heartbeat.getLeader())) {
            return known;
        }
        return known.toBuilder()
                .setLeader(heartbeat.getLeader())
                .setTerm(heartbeat.getTerm())
                .build();
    }

    private static void checkSame(Region region, Region known) {
        if (!region.equals(known)) {
            throw RegionValidator.invalid(
                    region, "the descriptor differs from the stored one but has the same epoch");
        }
    }
}
