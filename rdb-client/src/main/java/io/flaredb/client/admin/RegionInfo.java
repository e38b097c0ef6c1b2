package io.flaredb.client.admin;

import io.flaredb.bytes.KeyRange;
import java.util.List;
import java.util.OptionalLong;

/**
 * The metadata of a region, which is a contiguous key range replicated by one Raft group.
 *
 * @param id unsigned, never 0
 * @param epoch the version of the region's key range and membership
 * @param peerStoreIds the IDs of the stores that have a replica
 * @param leaderStoreId the ID of the leader's store, or empty if it is unknown
 * @param term the leader's Raft term, or 0 if it is unknown
 * @param approximateSizeBytes RocksDB's size estimate for both key spaces
 * @param appliedIndex the last applied log index, as of the last heartbeat
 */
public record RegionInfo(
        long id,
        KeyRange range,
        Epoch epoch,
        List<Long> peerStoreIds,
        OptionalLong leaderStoreId,
        long term,
        long approximateSizeBytes,
        long appliedIndex) {

    /**
     * The version of a region's metadata.
     *
     * @param confVersion increases when the set of replicas changes
     * @param version increases when the key range changes
     */
    public record Epoch(long confVersion, long version) {}

    public RegionInfo {
        peerStoreIds = List.copyOf(peerStoreIds);
    }
}
