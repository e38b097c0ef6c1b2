package io.flaredb.etcd.mvcc;

/** Bounds the keys that one request scans, and the size of the entries that it returns. */
public final class ReadBudget {
    /** Ends a read that has exceeded its budget. */
    public static final class ExceededException extends RuntimeException {
        private static final long serialVersionUID = 1;

        public ExceededException() {
            super("the response is too large", null, false, false);
        }
    }

    private long keys;
    private long bytes;

    public ReadBudget(long keys, long bytes) {
        this.keys = keys;
        this.bytes = bytes;
    }

    public static ReadBudget unlimited() {
        return new ReadBudget(Long.MAX_VALUE, Long.MAX_VALUE);
    }

    public long remainingKeys() {
        return Math.max(0, keys);
    }

    void chargeKeys(long count) {
        keys -= count;
        if (keys < 0) {
            throw new ExceededException();
        }
    }

    /** Charges for memory. A negative size is a refund. */
    public void chargeBytes(long sizeBytes) {
        bytes -= sizeBytes;
        if (bytes < 0) {
            throw new ExceededException();
        }
    }
}
