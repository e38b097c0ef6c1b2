package io.flaredb.kv.lease;

import io.flaredb.bytes.Bytes;

/**
 * A change to one lease of a region.
 *
 * @param deadlineMillis the lease's deadline in region time; for an ended lease, its last one
 * @param remainingKeys where an ended lease whose stored value remains may still have keys
 */
public record LeaseUpdate(
        Bytes leaseId, Kind kind, long deadlineMillis, LeaseRanges remainingKeys) {
    /** Creates an update that leaves no keys to delete. */
    public LeaseUpdate(Bytes leaseId, Kind kind, long deadlineMillis) {
        this(leaseId, kind, deadlineMillis, LeaseRanges.NONE);
    }

    /** The stages in the life of a lease. */
    public enum Kind {
        GRANTED,
        RENEWED,
        /** The lease got a grace period after an outage. */
        EXTENDED,
        REVOKED,
        EXPIRED
    }

    /** Returns whether the lease has ended, which is irreversible. */
    public boolean hasEnded() {
        return kind == Kind.REVOKED || kind == Kind.EXPIRED;
    }
}
