package io.flaredb.pd.driver;

import io.flaredb.pd.execution.HeartbeatView;
import io.flaredb.proto.pd.StoreState;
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
}
