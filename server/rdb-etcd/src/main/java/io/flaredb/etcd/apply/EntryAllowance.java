package io.flaredb.etcd.apply;

import com.google.protobuf.ByteString;
import io.flaredb.etcd.mvcc.EtcdError;
import io.flaredb.etcd.mvcc.EtcdException;
import io.flaredb.etcd.mvcc.KeyVersion;
import io.flaredb.etcd.mvcc.ReadBudget;
import java.util.function.Function;

/**
 * Bounds the memory and the work of one log entry beyond its own size. A small request can delete a
 * range, copy stored values or compare many keys, and an entry that exhausted the heap would do so
 * on every replica, again after each restart.
 */
final class EntryAllowance {
    /** The heap for the records of one deleted key, in addition to the copies of the key. */
    private static final int DELETION_BYTES = 640;

    /** A deletion holds its key in the list of keys, the head, the change and the attachment. */
    private static final int KEY_COPIES = 5;

    /** A value that a put keeps is read, encoded, and written to RocksDB. */
    private static final int VALUE_COPIES = 3;

    private final ApplyLimits limits;
    private final ReadBudget scans;
    private long usedBytes;

    EntryAllowance(ApplyLimits limits) {
        this.limits = limits;
        this.scans = new ReadBudget(limits.entryKeys(), Long.MAX_VALUE);
    }

    static long costOfDeleting(ByteString key) {
        return DELETION_BYTES + (long) KEY_COPIES * key.size();
    }

    static long costOfKeeping(KeyVersion version) {
        return (long) VALUE_COPIES * version.change().getValueSize();
    }

    long remainingBytes() {
        return Math.max(0, limits.entryBytes() - usedBytes);
    }

    boolean hasUsedMemory() {
        return usedBytes > 0;
    }

    void use(long sizeBytes) {
        usedBytes += sizeBytes;
    }

    /** Like {@link #use}, but throws an {@link EtcdException} if the memory is not available. */
    void reserve(long sizeBytes) {
        if (sizeBytes > limits.entryBytes()) {
            throw EtcdException.limitExceeded(
                    "the request deletes too many keys or keeps too many values; it may use %d bytes of memory; use smaller ranges or transactions"
                            .formatted(limits.entryBytes()));
        }
        if (sizeBytes > remainingBytes()) {
            throw EtcdError.TOO_MANY_REQUESTS.exception();
        }
        use(sizeBytes);
    }

    /** Runs the checks of a request, and throws an {@link EtcdException} if they read too much. */
    <T> T scan(Function<ReadBudget, T> checks) {
        long before = scans.remainingKeys();
        try {
            return checks.apply(scans);
        } catch (ReadBudget.ExceededException _) {
            throw before > limits.entryKeys() / 2
                    ? EtcdException.limitExceeded(
                            "the comparisons and deletions of the request read too many keys; the maximum is %d, including deleted keys until a compaction; use smaller ranges"
                                    .formatted(limits.entryKeys()))
                    : EtcdError.TOO_MANY_REQUESTS.exception();
        }
    }
}
