package io.flaredb.pd;

import io.flaredb.pd.MetadataStore.Change;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.meta.RegionEpoch;
import io.flaredb.proto.pd.RegionHeartbeatRequest;
import io.flaredb.proto.pd.RegionRoute;
import io.flaredb.storage.RawEntry;
import java.util.ArrayList;
import java.util.List;

/**
 * What a region's leader says of it, checked and decided on: a newer descriptor, leader or term is
 * made durable. For the rest see {@link RegionStatsCache}.
 *
 * <p>Descriptors follow the epoch, leaders the term, one apart from the other: a new leader may not
 * have applied yet what the one before it reported last, and a report may come late. What is older
 * than what is known is ignored.
 */
final class RegionHeartbeatHandler {
    private final RegionHeartbeatRequest report;

    RegionHeartbeatHandler(RegionHeartbeatRequest report) {
        this.report = report;
    }

    Change decide(ClusterState state) {
        Region region = report.getRegion();
        RegionRoute known = state.known(region);
        if (known == null) {
            throw new PlacementDriverException.NotFound(
                    "no " + RegionValidator.name(region) + " is known");
        }
        if (!region.getPeersList().contains(report.getLeader())) {
            throw RegionValidator.invalid(region, "its leader is not one of its peers");
        }
        RegionRoute route = withLeader(withRegion(known, state));
        if (route.equals(known)) { // as nearly always: nothing is copied then
            return new Change(state, List.of());
        }
        ClusterState next = state.withRegion(route);
        List<RawEntry> records = new ArrayList<>();
        records.add(MetadataCodec.region(route));
        if (next.nextPeerId() != state.nextPeerId()) {
            records.add(MetadataCodec.nextPeerId(next.nextPeerId()));
        }
        return new Change(next, records);
    }

    /** Whether it comes from whoever leads the region, as far as is known after it. */
    boolean isOfLeader(RegionRoute route) {
        return route.getTerm() == report.getTerm() && route.getLeader().equals(report.getLeader());
    }

    /** Whether what is known after the report is what it says. */
    boolean isCurrent(RegionRoute route) {
        return isOfLeader(route) && route.getRegion().equals(report.getRegion());
    }

    private RegionRoute withRegion(RegionRoute known, ClusterState state) {
        Region region = report.getRegion();
        RegionEpoch before = known.getRegion().getEpoch();
        if (isBehind(region.getEpoch(), before)) {
            return known;
        }
        if (region.getEpoch().equals(before)) {
            checkSame(region, known.getRegion());
            return known;
        }
        RegionValidator.check(region, state);
        checkNoOverlap(region, state);
        RegionRoute.Builder next = known.toBuilder().setRegion(region);
        if (!region.getPeersList().contains(known.getLeader())) {
            next.clearLeader();
        }
        return next.build();
    }

    private RegionRoute withLeader(RegionRoute known) {
        if (Long.compareUnsigned(report.getTerm(), known.getTerm()) < 0
                || !known.getRegion().getPeersList().contains(report.getLeader())) {
            return known;
        }
        return known.toBuilder().setLeader(report.getLeader()).setTerm(report.getTerm()).build();
    }

    private static boolean isBehind(RegionEpoch epoch, RegionEpoch known) {
        return Long.compareUnsigned(epoch.getVersion(), known.getVersion()) < 0
                || Long.compareUnsigned(epoch.getConfVersion(), known.getConfVersion()) < 0;
    }

    private static void checkSame(Region region, Region known) {
        if (!region.equals(known)) {
            throw RegionValidator.invalid(
                    region, "another descriptor is known under the same epoch");
        }
    }

    /** Two routes for one key would send its writers to two places. */
    private static void checkNoOverlap(Region region, ClusterState state) {
        state.regionsIn(ClusterState.rangeOf(region))
                .filter(other -> other.getRegion().getId() != region.getId())
                .findFirst()
                .ifPresent(other -> {
                    throw RegionValidator.invalid(
                            region, "overlaps " + RegionValidator.name(other.getRegion()));
                });
    }
}
