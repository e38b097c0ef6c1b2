package io.flaredb.etcd.apply;

import com.google.protobuf.ByteString;

/**
 * Bounds the keys that one log entry deletes by range or with a lease. Each becomes an event, and
 * all events of a revision are held in memory. The size of the values does not matter.
 */
final class DeleteAllowance {
    /** Each key counts with this size in addition to its own. */
    static final int KEY_OVERHEAD_BYTES = 256;

    private final long totalBytes;
    private long usedBytes;

    DeleteAllowance(long totalBytes) {
        this.totalBytes = totalBytes;
    }

    static long sizeOf(ByteString key) {
        return (long) KEY_OVERHEAD_BYTES + key.size();
    }

    long totalBytes() {
        return totalBytes;
    }

    long remainingBytes() {
        return totalBytes - usedBytes;
    }

    boolean isUnused() {
        return usedBytes == 0;
    }

    void use(long sizeBytes) {
        usedBytes += sizeBytes;
    }
}
