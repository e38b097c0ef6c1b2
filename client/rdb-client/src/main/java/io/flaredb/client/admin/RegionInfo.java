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
 * @param leaderStoreId the ID of the leader's store, or empty if the region has no known leader
 * @param term the leader's Raft term, or 0 if it is unknown
 * @param approximateSizeBytes an estimate for both key spaces
 * @param approximateKeys an estimate of the number of keys in both key spaces
 * @param appliedIndex the last applied log index, as of the last heartbeat
 * @param health the state according to the last heartbeats, which are a few seconds old
 * @param problem why the region is under-replicated or unavailable; otherwise empty
 * @param rates the recent requests to all of its replicas
 */
public record RegionInfo(
        long id,
        KeyRange range,
        Epoch epoch,
        List<Long> peerStoreIds,
        OptionalLong leaderStoreId,
        long term,
        long approximateSizeBytes,
        long approximateKeys,
        long appliedIndex,
        Health health,
        String problem,
        RequestRates rates) {
    /** Whether a region can serve writes, and whether it has all of its replicas. */
    public enum Health {
        /** The region has the configured number of replicas, and all of them work. */
        HEALTHY,
        /** The region serves writes, but a replica is missing, unresponsive or out of space. */
        UNDER_REPLICATED,
        /** The region cannot serve writes. */
        UNAVAILABLE,
        /** The placement driver has no current heartbeat, as just after a change of leader. */
        UNKNOWN
    }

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
