package io.flaredb.etcd.apply;

import io.flaredb.etcd.mvcc.KeySpaceLayout;

/**
 * Bounds the memory and the time of a log entry. All replicas must use the same values.
 *
 * @param changedBytes the memory for the changes of the leases that an entry ends
 * @param readBytes the cost of the comparisons of an expensive write
 * @param commandBytes the reads and changes of any other write, in addition to a multiple of its
 *     size
 * @param sharedBytes the amount by which those writes of one entry may exceed that together
 * @param responseReadBytes the cost of the reads for the responses of a batch; further ones are
 *     left to a replay
 * @param sweepChanges the changes that one step of a sweep reads
 * @param stepBytes the size of these changes, and the memory for one step that deletes further keys
 *     of an ended lease or executes an expensive write
 * @param leases the maximum number of leases in a key space
 */
public record ApplyLimits(
        long changedBytes,
        long readBytes,
        int commandBytes,
        int sharedBytes,
        int responseReadBytes,
        int sweepChanges,
        int stepBytes,
        int leases) {
    public static final ApplyLimits DEFAULT =
            new ApplyLimits(
                    96 << 20,
                    256 << 20,
                    160 << 10,
                    4 << 20,
                    16 << 20,
                    4_096,
                    8 << 20,
                    KeySpaceLayout.MAX_LEASES);

    /** Returns the maximum for a user who is not a cluster administrator. */
    int leasesPerUser() {
        return Math.ceilDiv(leases, 10);
    }
}
