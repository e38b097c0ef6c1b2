package io.flaredb.raft;

/**
 * The settings shared by all Raft groups on a store.
 *
 * @param clusterId the cluster ID, unsigned and nonzero; groups of different clusters ignore each
 *     other's messages
 * @param storeId the ID of this store, unsigned and nonzero
 * @param timing the election timeout settings
 * @param snapshotAfterEntries the number of applied entries that triggers a snapshot and log
 *     compaction; at least 1. Compaction is also triggered by 64 MiB of applied entries, counted
 *     across the whole store for regions with a single voter
 * @param sendBytesPerSecond the rate limit for all outgoing snapshots combined; at least 1
 * @param role the kind of server that runs the groups
 */
public record RaftOptions(
        long clusterId,
        long storeId,
        RaftTiming timing,
        long snapshotAfterEntries,
        long sendBytesPerSecond,
        HostRole role) {
    public RaftOptions {
        if (clusterId == 0 || storeId == 0) {
            throw new IllegalArgumentException("cluster ID and store ID must not be 0");
        }
        requirePositive("raft.snapshot-after-entries", snapshotAfterEntries);
        requirePositive("raft.send-bytes-per-second", sendBytesPerSecond);
    }

    /** Creates options with a snapshot rate limit of 64 MiB/s. */
    public RaftOptions(
            long clusterId,
            long storeId,
            RaftTiming timing,
            long snapshotAfterEntries,
            HostRole role) {
        this(clusterId, storeId, timing, snapshotAfterEntries, 64L << 20, role);
    }

    private static void requirePositive(String key, long value) {
        if (value < 1) {
            throw new IllegalArgumentException(key + " is " + value + "; it must be at least 1");
        }
    }
}
