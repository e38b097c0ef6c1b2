package io.flaredb.storage.cas;

import io.flaredb.bytes.Bytes;

/** The effect of a CAS write on the {@link KeyExpiry} of its key. */
public sealed interface ExpiryChange {
    ExpiryChange KEEP = new Keep();
    ExpiryChange CLEAR = new Clear();

    /** An existing key keeps its expiry. A new key is permanent. */
    record Keep() implements ExpiryChange {}

    /** The key becomes permanent. */
    record Clear() implements ExpiryChange {}

    /**
     * The key gets a deadline, counted from the region time at which the write is applied.
     *
     * @param ttlMillis at least 1
     * @param ifCreated whether an existing key keeps its expiry instead
     */
    record After(long ttlMillis, boolean ifCreated) implements ExpiryChange {
        public After(long ttlMillis) {
            this(ttlMillis, false);
        }

        public After {
            if (ttlMillis < 1) {
                throw new IllegalArgumentException(
                        "TTL is " + ttlMillis + " ms; it must be at least 1 ms");
            }
        }
    }

    /** The key is attached to a lease. The proposer must have checked that the lease exists. */
    record Attach(Bytes leaseId) implements ExpiryChange {
        public Attach {
            KeyExpiry.Attached.checkLeaseId(leaseId);
        }
    }
}
