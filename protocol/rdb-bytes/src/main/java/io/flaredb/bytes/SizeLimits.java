package io.flaredb.bytes;

import org.jspecify.annotations.Nullable;

/**
 * Size limits for keys, values and batches.
 *
 * <p>The client validates a request before sending it, and the store validates it again on arrival.
 * Both use this class, so they report the same error messages.
 */
public final class SizeLimits {
    /** The maximum key size in bytes. */
    public static final int MAX_KEY_BYTES = 4 * 1024;

    /**
     * The maximum size of a range bound in bytes. It is one more than the maximum key size, so that
     * {@link Bytes#next()} of any key is a valid bound.
     */
    public static final int MAX_BOUND_BYTES = MAX_KEY_BYTES + 1;

    /** The maximum value size in bytes. */
    public static final int MAX_VALUE_BYTES = 4 * 1024 * 1024;

    /** The maximum number of entries in a batch or in one page of a scan. */
    public static final int MAX_BATCH_ENTRIES = 10_000;

    /** The maximum total size in bytes of the keys and values in a batch. */
    public static final int MAX_BATCH_BYTES = 16 * 1024 * 1024;

    /** The maximum number of operations in a CAS batch. */
    public static final int MAX_CAS_BATCH_OPERATIONS = 1_000;

    /** The maximum number of keys that a transaction gets, puts or deletes. */
    public static final int MAX_TRANSACTION_KEYS = 10_000;

    /** The maximum number of scans in a transaction. */
    public static final int MAX_TRANSACTION_SCANS = 1_000;

    /** The maximum number of entries that all scans of a transaction read. */
    public static final int MAX_TRANSACTION_SCANNED_KEYS = 100_000;

    private SizeLimits() {}

    /** Returns the error message for an invalid key size, or null if the size is valid. */
    public static @Nullable String keyProblem(int sizeBytes) {
        if (sizeBytes == 0) {
            return "key is empty; it must be between 1 and " + MAX_KEY_BYTES + " bytes";
        }
        if (sizeBytes > MAX_KEY_BYTES) {
            return "key is " + sizeBytes + " bytes; the maximum is " + MAX_KEY_BYTES;
        }
        return null;
    }

    /** Returns the error message for an invalid value size, or null if the size is valid. */
    public static @Nullable String valueProblem(int sizeBytes) {
        return sizeBytes > MAX_VALUE_BYTES
                ? "value is " + sizeBytes + " bytes; the maximum is " + MAX_VALUE_BYTES
                : null;
    }

    /** Returns the error message for an oversized batch, or null if the size is valid. */
    public static @Nullable String batchProblem(int entries, long sizeBytes) {
        if (entries > MAX_BATCH_ENTRIES) {
            return "batch has " + entries + " entries; the maximum is " + MAX_BATCH_ENTRIES;
        }
        if (sizeBytes > MAX_BATCH_BYTES) {
            return "batch has " + sizeBytes + " bytes; the maximum is " + MAX_BATCH_BYTES;
        }
        return null;
    }

    /** Returns the error message for an invalid CAS batch size, or null if the size is valid. */
    public static @Nullable String casBatchProblem(int operations, long sizeBytes) {
        if (operations == 0) {
            return "batch is empty; it must have between 1 and "
                    + MAX_CAS_BATCH_OPERATIONS
                    + " operations";
        }
        if (operations > MAX_CAS_BATCH_OPERATIONS) {
            return "batch has "
                    + operations
                    + " operations; the maximum is "
                    + MAX_CAS_BATCH_OPERATIONS;
        }
        return batchProblem(operations, sizeBytes);
    }

    /**
     * Returns the error message for an oversized transaction, or null if the size is valid.
     *
     * @param sizeBytes the size of its keys, its written values and the bounds of its scans
     */
    public static @Nullable String transactionProblem(int keys, int scans, long sizeBytes) {
        String format = "transaction has %s %s; the maximum is %s; use several transactions";
        if (keys > MAX_TRANSACTION_KEYS) {
            return format.formatted(keys, "keys", MAX_TRANSACTION_KEYS);
        }
        if (scans > MAX_TRANSACTION_SCANS) {
            return format.formatted(scans, "scans", MAX_TRANSACTION_SCANS);
        }
        return sizeBytes > MAX_BATCH_BYTES
                ? format.formatted(sizeBytes, "bytes", MAX_BATCH_BYTES)
                : null;
    }
}
