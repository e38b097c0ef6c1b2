package io.flaredb.server.change;

import io.flaredb.kv.command.MergeSource;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.region.GetHashResponse;
import io.flaredb.proto.region.GetMembershipResponse;
import io.flaredb.server.control.ChangeRejectedException;
import io.flaredb.storage.RegionId;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/**
 * The calls with which a store manages the replicas on other stores. They are idempotent, never
 * block, and always complete.
 *
 * <p>A call fails with {@link IllegalArgumentException} if the store does not exist, and with
 * {@link ChangeRejectedException} if it does not respond or rejects the request.
 */
public interface StoreAdminClient {
    /**
     * Creates an empty replica. The descriptor lists the peer only if its store has missed a split.
     */
    CompletableFuture<?> createReplica(Region region, Peer peer);

    /** Destroys the replica of a peer that the descriptor no longer lists. */
    CompletableFuture<?> destroyReplica(Region region, Peer peer);

    /**
     * Returns a store's view of a region. The response has no region if the store has no replica of
     * it, or if the store was removed or replaced.
     */
    CompletableFuture<GetMembershipResponse> membership(long storeId, long regionId);

    /** Calls {@link ReplicaFlusher#flushLocal} on the peer's store. */
    CompletableFuture<?> flush(RegionId region, Peer peer, long index);

    /** Calls {@link RangeChangeCoordinator#releaseSource} on a store. */
    CompletableFuture<Boolean> releaseMergeSource(long storeId, MergeSource attempt);

    /** Asks a region's leader to start a consistency check, and returns the ID of the check. */
    CompletableFuture<Long> startCheck(Region region, long leaderStoreId);

    /**
     * Returns the checksum that a peer has computed in a check, and waits for it if necessary.
     * Cancelling the result ends the call.
     */
    CompletableFuture<GetHashResponse> checksum(RegionId region, Peer peer, long checkId);

    /** Returns the banned stores that another store knows, or none if its address is unknown. */
    CompletableFuture<List<Long>> lostStores(long storeId);

    /** Returns whether a failed call was rejected by the store itself. */
    boolean hasResponded(Throwable failure);
}
