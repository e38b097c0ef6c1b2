package io.flaredb.client.internal.routing;

import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;

/**
 * Filters out stale leaders that the placement driver reports. It learns about a new leader only
 * from heartbeats, so it reports the old one for a while. A leader that is marked stale is ignored
 * until the reported store or term changes. Thread-safe.
 */
final class StaleLeaderFilter {
    private record ReportedLeader(long storeId, long term, boolean stale) {}

    /** Merged regions leave their entries behind. An evicted entry costs one redirect. */
    private static final int MAX_REGIONS = 16_384;

    private final Map<Long, ReportedLeader> byRegion = new ConcurrentHashMap<>();

    /**
     * Records the leader that the placement driver reports.
     *
     * @return false if that leader is marked stale in this term
     */
    boolean accept(long regionId, long storeId, long term) {
        if (byRegion.size() >= MAX_REGIONS) {
            byRegion.clear();
        }
        ReportedLeader reported =
                byRegion.compute(
                        regionId,
                        (id, previous) ->
                                previous != null
                                                && previous.storeId() == storeId
                                                && previous.term() == term
                                        ? previous
                                        : new ReportedLeader(storeId, term, false));
        return !reported.stale();
    }

    /** Marks a store as stale because it did not respond or is not the region's leader. */
    void markStale(long regionId, long storeId) {
        byRegion.computeIfPresent(
                regionId,
                (id, reported) ->
                        reported.storeId() == storeId
                                ? new ReportedLeader(storeId, reported.term(), true)
                                : reported);
    }
}
