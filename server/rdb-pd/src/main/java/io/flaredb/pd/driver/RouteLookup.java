package io.flaredb.pd.driver;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.pd.PlacementDriverException.InvalidRequest;
import io.flaredb.pd.activity.ActivityTracker;
import io.flaredb.pd.heartbeat.RegionStatsCache;
import io.flaredb.pd.metadata.ClusterState;
import io.flaredb.pd.metadata.MetadataStore;
import io.flaredb.pd.metadata.StoreRecord;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.pd.RegionRoute;
import java.util.List;
import java.util.Optional;

/** Finds the regions of keys in the committed metadata. Thread-safe, and never blocks. */
public final class RouteLookup {
    /** The maximum number of regions that {@link #scan} returns. */
    public static final int MAX_SCAN_REGIONS = 10_000;

    private final MetadataStore state;
    private final RegionStatsCache regionStats;
    private final ActivityTracker activity;

    RouteLookup(MetadataStore state, RegionStatsCache regionStats, ActivityTracker activity) {
        this.state = state;
        this.regionStats = regionStats;
        this.activity = activity;
    }

    /**
     * Returns the region that contains the key, with the addresses of its stores, or empty if there
     * is none.
     */
    public Optional<RegionRoute> route(Bytes key) {
        ClusterState current = state.current();
        return Optional.ofNullable(current.regionOf(key)).map(found -> withDetails(current, found));
    }

    /** Returns the start key of a region, unless the region does not exist. */
    public Optional<Bytes> startOfRegion(long regionId) {
        return Optional.ofNullable(state.current().regions().find(regionId))
                .map(ClusterState::startOf);
    }

    /**
     * Returns the regions that overlap the range, in key order, from a consistent snapshot.
     *
     * @param limit the maximum number of regions, 1 to {@link #MAX_SCAN_REGIONS}
     */
    public List<RegionRoute> scan(KeyRange range, int limit) {
        InvalidRequest.checkBetween("limit", Integer.toUnsignedLong(limit), 1, MAX_SCAN_REGIONS);
        ClusterState current = state.current();
        return current.regionsIn(range)
                .limit(limit)
                .map(found -> withDetails(current, found))
                .toList();
    }

    /** Adds the region's statistics and store addresses to a stored route. */
    private RegionRoute withDetails(ClusterState state, RegionRoute route) {
        RegionRoute.Builder builder = route.toBuilder();
        regionStats.addTo(builder, state.config().getReplicas());
        activity.ratesOf(route.getRegion()).ifPresent(builder::setRates);
        for (Peer peer : route.getRegion().getPeersList()) {
            StoreRecord store = state.stores().get(peer.getStoreId());
            if (store != null) {
                builder.addStores(store.status().getStore());
            }
        }
        return builder.build();
    }
}
