package io.flaredb.pd.driver;

import io.flaredb.pd.metadata.ClusterState;
import io.flaredb.pd.metadata.StoreRecord;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.pd.RegionRoute;
import java.util.Optional;
import java.util.function.LongPredicate;
import org.jspecify.annotations.Nullable;

/**
 * Selects the next peer that a region should move from a replaced store to its successor.
 *
 * <p>A server with an empty data directory is a new store, even at an old address. The old store's
 * votes and log are lost, so its peer IDs must not be reused. The region first adds a peer with a
 * new ID on the new store and then removes the old peer.
 *
 * <p>Peers move only while the new store is up. The old store counts as down until it registers
 * again, because its heartbeats are rejected.
 *
 * @param isUp tests whether a store has sent a heartbeat recently
 */
record StoreReplacement(LongPredicate isUp) {
    /**
     * An instruction to move one peer.
     *
     * @param remove the peer to remove
     * @param addOn the store that receives a new peer, or null if it already has one
     */
    record PeerMove(Peer remove, @Nullable Long addOn) {}

    Optional<PeerMove> nextMove(ClusterState state, RegionRoute route) {
        Region region = route.getRegion();
        return region.getPeersList().stream()
                .filter(peer -> !peer.equals(route.getLeader()) && !isUp.test(peer.getStoreId()))
                .flatMap(peer -> nextMove(state, region, peer).stream())
                .findFirst();
    }

    private Optional<PeerMove> nextMove(ClusterState state, Region region, Peer peer) {
        StoreRecord successor = successorOf(state, peer.getStoreId());
        if (successor == null || !isUp.test(successor.id())) {
            return Optional.empty();
        }
        boolean hasPeer =
                region.getPeersList().stream().anyMatch(p -> p.getStoreId() == successor.id());
        return Optional.of(new PeerMove(peer, hasPeer ? null : successor.id()));
    }

    /**
     * Returns the final successor of a store, or null if it has none. A successor may itself have
     * been replaced.
     */
    static @Nullable StoreRecord successorOf(ClusterState state, long storeId) {
        StoreRecord found = null;
        StoreRecord store = state.stores().get(storeId);
        // Terminates: registration clears replacedBy, so there is no cycle.
        while (store != null && store.replacedBy() != 0) {
            found = state.stores().get(store.replacedBy());
            store = found;
        }
        return found;
    }
}
