package io.flaredb.etcd.apply;

/**
 * Bounds the memory and the time of a log entry. All replicas must use the same values.
 *
 * @param entryBytes the memory of an {@link EntryAllowance}
 * @param entryKeys the keys that the comparisons and deletions of an entry may read
 * @param scannedKeys the keys that the ranges of a batch scan before they are left to a replay
 * @param responseBytes the same for the size of one response
 * @param batchResponseBytes the same for all responses of a batch
 * @param sweepChanges the changes that one step of a sweep reads
 * @param sweepBytes the size of these changes
 * @param leases the maximum number of leases in a key space
 */
record ApplyLimits(
        long entryBytes,
        int entryKeys,
        int scannedKeys,
        int responseBytes,
        int batchResponseBytes,
        int sweepChanges,
        int sweepBytes,
        int leases) {
    static final ApplyLimits DEFAULT =
            new ApplyLimits(
                    96 << 20, 1_000_000, 50_000, 2 << 20, 16 << 20, 4_096, 8 << 20, 1_000_000);

    /** Returns the maximum for a user who is not a cluster administrator. */
    int leasesPerUser() {
        return Math.ceilDiv(leases, 10);
    }
}
