package io.flaredb.server.region;

import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;

/**
 * The calls with which a leader manages replicas on other stores. Both methods are idempotent and
 * blocking.
 */
public interface StoreAdminClient {
    /**
     * Creates an empty replica on the peer's store.
     *
     * @param region the current descriptor, which does not list the peer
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
}
