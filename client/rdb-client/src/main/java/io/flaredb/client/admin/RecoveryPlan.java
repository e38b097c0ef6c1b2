package io.flaredb.client.admin;

import io.flaredb.bytes.KeyRange;
import java.util.List;

/**
 * The plan of an unsafe recovery; see {@link Cluster#recoverRegions}.
 *
 * @param regions the regions that have lost their majority, in key order
 * @param degradedRegions the number of regions that have lost a replica but still have a majority.
 *     They lose no data, and the recovery does not change them
 */
public record RecoveryPlan(List<RegionPlan> regions, int degradedRegions) {
    /**
     * The recovery of one region.
     *
     * @param storeId the store that has the region's only replica after the recovery
     * @param keepsData false if no replica survived, so that the region is recreated empty
     * @param lastLogIndex the last log entry that is kept; later writes are lost. 0 without data
     * @param knownAppliedIndex the last applied index that the placement driver received from the
     *     region's leader, or 0 if unknown. If it exceeds {@code lastLogIndex}, writes are
     *     certainly lost
     */
    public record RegionPlan(
            long regionId,
            KeyRange range,
            long storeId,
            boolean keepsData,
            long lastLogIndex,
            long knownAppliedIndex) {}

    public RecoveryPlan {
        regions = List.copyOf(regions);
    }
}
