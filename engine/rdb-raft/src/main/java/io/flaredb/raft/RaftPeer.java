package io.flaredb.raft;

/**
 * Identifies one replica of a region.
 *
 * <p>Peers are identified by ID rather than by address, so a store can change its address. A
 * replica that is recreated on the same store gets a new peer ID, so it is not bound by the votes
 * of its predecessor.
 *
 * @param storeId the ID of the store that hosts the replica, unsigned and nonzero
 * @param peerId the ID of the replica, unsigned, nonzero and never reused
 */
public record RaftPeer(long storeId, long peerId) {
    public RaftPeer {
        if (storeId == 0 || peerId == 0) {
            throw new IllegalArgumentException("store ID and peer ID must not be 0");
        }
    }

    @Override
    public String toString() {
        return Long.toUnsignedString(storeId) + "-" + Long.toUnsignedString(peerId);
    }
}
