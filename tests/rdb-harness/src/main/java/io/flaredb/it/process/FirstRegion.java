package io.flaredb.it.process;

import io.flaredb.client.FlareDb;
import io.flaredb.client.admin.RegionInfo;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.proto.meta.RegionEpoch;

/** Builds the region context for requests that a test sends directly over gRPC. */
public final class FirstRegion {
    private FirstRegion() {}

    /** Returns a valid context for the cluster's first region. */
    public static RegionContext context(FlareDb db) {
        RegionInfo region = db.cluster().regions().getFirst();
        return RegionContext.newBuilder()
                .setClusterId(db.cluster().clusterId())
                .setRegionId(region.id())
                .setRegionEpoch(
                        RegionEpoch.newBuilder()
                                .setConfVersion(region.epoch().confVersion())
                                .setVersion(region.epoch().version()))
                .build();
    }
}
