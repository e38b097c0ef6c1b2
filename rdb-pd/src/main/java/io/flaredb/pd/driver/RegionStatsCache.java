package io.flaredb.pd.driver;

import io.flaredb.proto.pd.RegionHeartbeatRequest;
import io.flaredb.proto.pd.RegionRoute;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.LongSupplier;

/**
 * Caches the statistics from each region's latest heartbeat. They are not persisted, because they
 * change constantly and the next heartbeat restores them. Thread-safe.
 */
final class RegionStatsCache {
    private record Stats(long appliedIndex, long sizeBytes) {}

    // by region ID
    private final Map<Long, Stats> latest = new ConcurrentHashMap<>();
    private final HeartbeatTracker leaders; // keyed by region ID instead of store ID

    /**
     * Creates an empty cache.
     *
     * @param timeout how long after a heartbeat a region is considered to have a leader
     */
    RegionStatsCache(LongSupplier nanoClock, Duration timeout) {
        leaders = new HeartbeatTracker(nanoClock, timeout);
    }

    /** Records a heartbeat from the region's current leader. */
    void update(RegionHeartbeatRequest heartbeat) {
        latest.put(
                heartbeat.getRegion().getId(),
                new Stats(heartbeat.getAppliedIndex(), heartbeat.getApproximateSizeBytes()));
        leaders.recordHeartbeat(heartbeat.getRegion().getId());
    }

    /** Returns whether the region's leader has sent a heartbeat within the timeout. */
    boolean hasLeader(long regionId) {
        return leaders.isUp(regionId);
    }

    void addTo(RegionRoute.Builder route) {
        Stats stats = latest.get(route.getRegion().getId());
        if (stats != null) {
            route.setAppliedIndex(stats.appliedIndex()).setApproximateSizeBytes(stats.sizeBytes());
        }
    }
}
