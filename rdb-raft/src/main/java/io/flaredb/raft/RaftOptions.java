package io.flaredb.raft;

import java.time.Duration;

/**
 * How a store runs its groups.
 *
 * @param clusterId unsigned, not 0; groups of different clusters never hear each other
 * @param storeId this store, unsigned, not 0
 * @param snapshotAfterEntries applied entries after which the log is cut again, if it has not grown
 *     by 64 MiB before, or, where it has no other replica, the store's logs together have; at least
 *     1
 * @param sendBytesPerSecond most that this store sends to replicas that start anew, together; at
 *     least 1
 */
public record RaftOptions(
        long clusterId,
        long storeId,
        RaftTiming timing,
        long snapshotAfterEntries,
        long sendBytesPerSecond) {
    public RaftOptions {
        if (clusterId == 0 || storeId == 0) {
            throw new IllegalArgumentException("cluster and store id must not be 0");
        }
        requirePositive("raft.snapshot-after-entries", snapshotAfterEntries);
        requirePositive("raft.send-bytes-per-second", sendBytesPerSecond);
    }

    /** Sends 64 MiB/s. */
    public RaftOptions(long clusterId, long storeId, RaftTiming timing, long snapshotAfterEntries) {
        this(clusterId, storeId, timing, snapshotAfterEntries, 64L << 20);
    }

    /** An election timeout of 1 s, a cut every 100,000 entries, 64 MiB/s. */
    public static RaftOptions defaults(long clusterId, long storeId) {
        return new RaftOptions(clusterId, storeId, RaftTiming.of(Duration.ofSeconds(1)), 100_000);
    }

    private static void requirePositive(String key, long value) {
        if (value < 1) {
            throw new IllegalArgumentException(key + " is " + value + ": allowed are 1 and more");
        }
    }
}
