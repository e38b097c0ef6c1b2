package io.flaredb.etcd.apply;

import io.flaredb.etcd.mvcc.ByteLimit;
import io.flaredb.kv.transaction.BlockedException;
import io.flaredb.runtime.RejectionReason;
import java.util.HashSet;
import java.util.Set;
import java.util.function.LongConsumer;

/**
 * Bounds the memory and the work of one log entry beyond its own size. A small request can delete a
 * range, copy stored values or compare many keys, and an entry that exhausted the heap would do so
 * on every replica, again after each restart.
 *
 * <p>Each write has a small allowance that other commands cannot use up. A write that needs more
 * has no effect, and is proposed again as an <i>expensive</i> write, of which an entry executes
 * one.
 */
final class EntryAllowance {
    /** Ends a write that must be proposed again as an expensive one. */
    static final class ExpensiveWriteException extends RuntimeException {
        private static final long serialVersionUID = 1;

        ExpensiveWriteException() {
            super(null, null, false, false);
        }
    }

    /** Covers the reads and copies of the keys and values that a request itself contains. */
    private static final int BYTES_PER_REQUEST_BYTE = 8;

    private final ApplyLimits limits;
    private final LongConsumer memory;
    private final Set<Long> scannedLeases = new HashSet<>();
    private long sharedBytes;
    private long usedBytes;

    /**
     * @param memory receives the memory of large changes
     */
    EntryAllowance(ApplyLimits limits, LongConsumer memory) {
        this.limits = limits;
        this.memory = memory;
        this.sharedBytes = limits.sharedBytes();
    }

    /** Returns the limit for the reads and the changes of a write. */
    LongConsumer forOrdinaryWrite(int requestBytes) {
        long[] ownBytes = {limits.commandBytes() + (long) BYTES_PER_REQUEST_BYTE * requestBytes};
        return bytes -> {
            long own = Math.min(bytes, ownBytes[0]);
            ownBytes[0] -= own;
            sharedBytes -= bytes - own;
            if (own < bytes && sharedBytes < 0) {
                throw new ExpensiveWriteException();
            }
        };
    }

    /**
     * Returns the limit for the comparisons, or throws {@link BlockedException} if the write needs
     * another entry.
     */
    LongConsumer forExpensiveWrite() {
        if (usedBytes > limits.sharedBytes()) {
            throw new BlockedException(RejectionReason.LOG_ENTRY_FULL);
        }
        exhaust();
        return ByteLimit.rejecting(
                limits.readBytes(),
                "the comparisons of the write would read",
                "use fewer or smaller ranges, or compact the deleted keys");
    }

    /** Returns the memory that is left for deleting the keys of leases. */
    long remainingBytes() {
        return Math.max(0, limits.changedBytes() - usedBytes);
    }

    /**
     * Permits one scan of a lease's keys. Another would skip the deleted ones, which is not
     * counted.
     */
    boolean tryScanLease(long id) {
        return remainingBytes() > 0 && scannedLeases.add(id);
    }

    boolean hasUsedMemory() {
        return usedBytes > 0;
    }

    void use(long sizeBytes) {
        usedBytes += sizeBytes;
        memory.accept(sizeBytes);
    }

    /** Leaves the remaining leases and expensive writes to later entries. */
    void exhaust() {
        usedBytes = limits.changedBytes();
    }
}
