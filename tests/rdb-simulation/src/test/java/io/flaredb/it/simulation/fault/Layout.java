package io.flaredb.it.simulation.fault;

import io.flaredb.bytes.KeyRange;
import io.flaredb.proto.meta.Peer;
import io.flaredb.server.region.RegionPeer;
import java.util.List;

/** The stores and the leader of the regions in a key range. */
record Layout(KeyRange range, List<Long> stores, long leader) {
    static Layout of(RegionPeer leader) {
        return new Layout(leader.range(), storesOf(leader), leader.self().getStoreId());
    }

    static List<Long> storesOf(RegionPeer replica) {
        return replica.descriptor().getPeersList().stream().map(Peer::getStoreId).sorted().toList();
    }

    @Override
    public String toString() {
        return "[%s, %s) on stores %s, led by store %d"
                .formatted(range.startInclusive(), range.endExclusive(), stores, leader);
    }
}
