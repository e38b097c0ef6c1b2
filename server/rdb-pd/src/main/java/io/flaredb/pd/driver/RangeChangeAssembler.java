package io.flaredb.pd.driver;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.pd.metadata.ClusterState;
import io.flaredb.pd.metadata.MetadataCodec;
import io.flaredb.proto.epoch.RegionEpochs;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.pd.RegionRoute;
import io.flaredb.storage.RawEntry;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.NavigableMap;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Collectors;

/**
 * Turns the descriptors that stores report after splits and merges into changes of the routes.
 *
 * <p>A descriptor replaces the routes that it overlaps if its version is higher than all of theirs.
 * It waits in memory until other such descriptors cover the rest of those routes. The routes
 * therefore never have a gap, and the version of a key never decreases, so a region that was merged
 * away needs no tombstone.
 *
 * <p>Not thread-safe; used only while the metadata's write lock is held.
 */
final class RangeChangeAssembler {
    /** Beyond this number, all waiting descriptors are discarded. The stores report them again. */
    private static final int MAX_WAITING = 4_096;

    private final NavigableMap<Bytes, Region> waiting = new TreeMap<>(); // disjoint, by start key

    /** Returns whether the descriptor has a higher version than every route that it overlaps. */
    static boolean isNewer(Region region, ClusterState state) {
        return state.isBootstrapped()
                && state.regionsIn(ClusterState.rangeOf(region))
                        .allMatch(
                                route -> RegionEpochs.compareRanges(region, route.getRegion()) > 0);
    }

    /**
     * Returns the change that a descriptor completes, which may be empty, or throws if it is
     * invalid.
     */
    List<RawEntry> decide(ClusterState state, Region region) {
        if (!isNewer(region, state)) {
            return List.of();
        }
        RegionValidator.check(region, state);
        addWaiting(region);
        List<Region> cover = coverAround(region, state);
        cover.forEach(part -> waiting.remove(startOf(part)));
        return cover.isEmpty() ? List.of() : install(cover, state);
    }

    /** The latest report wins, so that a false version cannot block the true descriptors. */
    private void addWaiting(Region region) {
        if (waiting.size() == MAX_WAITING) {
            waiting.clear();
        }
        KeyRange range = ClusterState.rangeOf(region);
        waiting.values()
                .removeIf(other ->
                        other.getId() == region.getId()
                                || !ClusterState.rangeOf(other).intersect(range).isEmpty());
        waiting.put(range.startInclusive(), region);
    }

    /**
     * Returns adjacent descriptors that start and end at boundaries of routes, or none if one is
     * missing.
     */
    private List<Region> coverAround(Region region, ClusterState state) {
        Deque<Region> cover = new ArrayDeque<>(List.of(region));
        while (isInsideRoute(startOf(cover.getFirst()), state)) {
            var left = waiting.lowerEntry(startOf(cover.getFirst()));
            if (left == null
                    || !left.getValue().getEndKey().equals(cover.getFirst().getStartKey())) {
                return List.of();
            }
            cover.addFirst(left.getValue());
        }
        while (isInsideRoute(endOf(cover.getLast()), state)) {
            Region right = waiting.get(endOf(cover.getLast()));
            if (right == null) {
                return List.of();
            }
            cover.addLast(right);
        }
        return List.copyOf(cover);
    }

    private static boolean isInsideRoute(Bytes bound, ClusterState state) {
        RegionRoute route = state.regionOf(bound);
        return route != null && !ClusterState.startOf(route).equals(bound);
    }

    private static List<RawEntry> install(List<Region> cover, ClusterState state) {
        Set<Long> live = cover.stream().map(Region::getId).collect(Collectors.toSet());
        KeyRange range = new KeyRange(startOf(cover.getFirst()), endOf(cover.getLast()));
        List<RawEntry> records = new ArrayList<>();
        for (RegionRoute replaced : state.regionsIn(range).toList()) {
            long id = replaced.getRegion().getId();
            if (!live.contains(id)) {
                records.add(MetadataCodec.removedRegion(id));
                if (state.steps().containsKey(id)) {
                    records.add(MetadataCodec.endedStep(id));
                }
            }
        }
        List<RegionRoute> routes = cover.stream().map(region -> routeOf(region, state)).toList();
        routes.forEach(route -> records.add(MetadataCodec.region(route)));
        records.add(MetadataCodec.nextPeerId(state, routes));
        return records;
    }

    private static RegionRoute routeOf(Region region, ClusterState state) {
        RegionRoute known = state.findRoute(region);
        if (known == null) {
            return RegionRoute.newBuilder().setRegion(region).build();
        }
        RegionRoute.Builder route =
                known.toBuilder().setRegion(RegionEpochs.newest(known.getRegion(), region));
        if (!route.getRegion().getPeersList().contains(known.getLeader())) {
            route.clearLeader();
        }
        return route.build();
    }

    private static Bytes startOf(Region region) {
        return ClusterState.rangeOf(region).startInclusive();
    }

    private static Bytes endOf(Region region) {
        return ClusterState.rangeOf(region).endExclusive();
    }
}
