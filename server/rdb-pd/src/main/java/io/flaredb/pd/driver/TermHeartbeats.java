package io.flaredb.pd.driver;

import io.flaredb.pd.execution.HeartbeatView;
import io.flaredb.pd.metadata.StoreRecord;
import io.flaredb.pd.schedule.RegionLoad;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.pd.StoreState;
import io.flaredb.proto.pd.StoreStats;
import java.util.Set;

/** Gives the schedulers access to the store and region heartbeats of the current term. */
record TermHeartbeats(StoreMonitor stores, RegionStatsCache regions) implements HeartbeatView {
    @Override
    public StoreState stateOf(long storeId) {
        return stores.stateOf(storeId);
    }

    @Override
    public boolean hasLeader(long regionId) {
        return regions.hasLeader(regionId);
    }

    @Override
    public Set<Long> unresponsivePeerIds(long regionId) {
        return regions.unresponsivePeerIds(regionId);
    }

    @Override
    public RegionLoad loadOf(Region region) {
        return regions.loadOf(region);
    }

    @Override
    public StoreStats statsOf(StoreRecord store) {
        return stores.withLatestHeartbeat(store).stats();
    }
}
