package io.flaredb.pd.execution;

import io.flaredb.pd.metadata.StoreRecord;
import io.flaredb.pd.schedule.RegionLoad;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.pd.StoreState;
import io.flaredb.proto.pd.StoreStats;
import java.util.Set;

/** The results of the heartbeats that the leader has received in its term. Thread-safe. */
public interface HeartbeatView {
    StoreState stateOf(long storeId);

    /** Returns whether the region's leader has sent a heartbeat recently. */
    boolean hasLeader(long regionId);

    /** Returns the IDs of the peers that did not respond to the region's leader. */
    Set<Long> unresponsivePeerIds(long regionId);

    RegionLoad loadOf(Region region);

    /** Returns the statistics of the store's latest heartbeat. */
    StoreStats statsOf(StoreRecord store);
}
