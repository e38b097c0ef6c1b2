package io.flaredb.pd.driver;

import io.flaredb.bytes.SizeLimits;
import io.flaredb.pd.PlacementDriverException;
import io.flaredb.pd.metadata.ClusterState;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import java.util.HashSet;
import java.util.Set;

/** Validates a region descriptor that a leader has reported. */
final class RegionValidator {
    private static final int MAX_PEERS = 100;

    /**
     * How far a peer ID may exceed the allocated IDs. Some slack is needed because allocations can
     * be lost with a data directory. The limit prevents a huge ID from exhausting the ID space.
     */
    private static final long MAX_PEER_IDS_AHEAD = 1L << 32;

    private RegionValidator() {}

    /**
     * Checks the region's ID, key range, epoch and peers.
     *
     * @throws PlacementDriverException.InvalidRequest if the descriptor is invalid
     */
    static void check(Region region, ClusterState state) {
        if (region.getId() == 0) {
            throw invalid(region, "id must be at least 1");
        }
        if (region.getStartKey().size() > SizeLimits.MAX_KEY_BYTES
                || region.getEndKey().size() > SizeLimits.MAX_KEY_BYTES) {
            throw invalid(
                    region,
                    "start_key and end_key must be at most " + SizeLimits.MAX_KEY_BYTES + " bytes");
        }
        if (ClusterState.rangeOf(region).isEmpty()) {
            throw invalid(region, "start_key must be below end_key");
        }
        var known = state.findRoute(region);
        if (known != null && !known.getRegion().getStartKey().equals(region.getStartKey())) {
            throw invalid(region, "its start key cannot change");
        }
        if (!region.hasEpoch()) {
            throw invalid(region, "epoch is missing");
        }
        if (region.getPeersCount() == 0 || region.getPeersCount() > MAX_PEERS) {
            throw invalid(
                    region,
                    region.getPeersCount()
                            + " peers; the count must be between 1 and "
                            + MAX_PEERS);
        }
        Set<Long> ids = new HashSet<>();
        Set<Long> stores = new HashSet<>();
        long idLimit = state.nextPeerId() + MAX_PEER_IDS_AHEAD;
        for (Peer peer : region.getPeersList()) {
            if (peer.getId() == 0 || Long.compareUnsigned(peer.getId(), idLimit) >= 0) {
                throw invalid(
                        region,
                        "peer id is %s; it must be between 1 and %s"
                                .formatted(
                                        Long.toUnsignedString(peer.getId()),
                                        Long.toUnsignedString(idLimit - 1)));
            }
            if (!ids.add(peer.getId())) {
                throw invalid(region, "two peers have id " + Long.toUnsignedString(peer.getId()));
            }
            if (!stores.add(peer.getStoreId())) {
                throw invalid(
                        region,
                        "two peers are on store " + Long.toUnsignedString(peer.getStoreId()));
            }
            // The leader must still be able to report a region whose store was removed too early.
            if (!state.stores().containsKey(peer.getStoreId())
                    && !state.wasRemoved(peer.getStoreId())) {
                throw invalid(
                        region,
                        "a peer is on store %s, which is not registered"
                                .formatted(Long.toUnsignedString(peer.getStoreId())));
            }
        }
    }

    static PlacementDriverException.InvalidRequest invalid(Region region, String reason) {
        return new PlacementDriverException.InvalidRequest(name(region) + ": " + reason);
    }

    static String name(Region region) {
        return "region " + Long.toUnsignedString(region.getId());
    }
}
