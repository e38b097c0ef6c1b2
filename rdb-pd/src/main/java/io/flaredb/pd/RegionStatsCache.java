package io.flaredb.pd;

import io.flaredb.proto.pd.RegionHeartbeatRequest;
import io.flaredb.proto.pd.RegionRoute;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.LongSupplier;

/**
 * What leaders tell of their regions that is not durable, since it changes with every heartbeat and
 * the next one brings it again. Thread-safe.
 */
final class RegionStatsCache {
    private final Map<Long, RegionHeartbeatRequest> last = new ConcurrentHashMap<>(); // by region
    private final HeartbeatTracker led; // of regions

    /**
     * @param limit how long a region counts as led after a heartbeat
     */
    RegionStatsCache(LongSupplier nanoClock, Duration limit) {
        led = new HeartbeatTracker(nanoClock, limit);
    }

    /** From whoever leads a region, as far as is known. */
    void heard(RegionHeartbeatRequest report) {
        last.put(report.getRegion().getId(), report);
        led.heardOf(report.getRegion().getId());
    }

    /** Whether the region's leader was heard of lately. */
    boolean isLed(long regionId) {
        return led.isUp(regionId);
    }

    void addTo(RegionRoute.Builder route) {
        RegionHeartbeatRequest report = last.get(route.getRegion().getId());
        if (report != null) {
            route.setAppliedIndex(report.getAppliedIndex())
                    .setApproximateSizeBytes(report.getApproximateSizeBytes());
        }
    }
}
