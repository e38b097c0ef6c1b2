package io.flaredb.server.region;

import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.server.control.ChangeRejectedException;

/**
 * The calls with which a leader manages replicas on other stores. The calls are idempotent and
 * blocking.
 */
public interface StoreAdminClient {
    /**
     * Creates an empty replica on the peer's store.
     *
     * @param region the current descriptor, which lists the peer only if its store has missed a
     *     split
     * @throws IllegalArgumentException if the store does not exist
     * @throws ChangeRejectedException if the store does not respond or rejects the request
     */
    void createReplica(Region region, Peer peer);

    /**
     * Destroys the replica of a peer that has been removed from the region.
     *
     * @param region the current descriptor, which does not list the peer
     * @throws IllegalArgumentException if the store does not exist
     * @throws ChangeRejectedException if the store does not respond or rejects the request
     */
    void destroyReplica(Region region, Peer peer);

    /** Returns whether a failed call was rejected by the store itself. */
    default boolean hasResponded(ChangeRejectedException failure) {
        return true;
    }
}
