package io.flaredb.client.lease;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.ExpiryLimits;
import io.flaredb.bytes.internal.LockLeaseIds;
import java.util.HexFormat;

/**
 * Identifies a lease. An ID is never reused. Its text form is 32 hexadecimal digits.
 *
 * @param bytes exactly 16 bytes
 */
public record LeaseId(Bytes bytes) {
    /**
     * Creates an ID.
     *
     * @throws IllegalArgumentException if {@code bytes} does not have 16 bytes
     */
    public LeaseId {
        String problem = ExpiryLimits.leaseIdProblem(bytes.size());
        if (problem != null) {
            throw new IllegalArgumentException(problem);
        }
    }

    /**
     * Parses the result of {@link #toString}.
     *
     * @throws IllegalArgumentException if the text is not 32 hexadecimal digits
     */
    public static LeaseId parse(String text) {
        if (text.length() != 2 * ExpiryLimits.LEASE_ID_BYTES
                || !text.chars().allMatch(HexFormat::isHexDigit)) {
            throw new IllegalArgumentException(
                    "'" + text + "' is not a lease ID; it must be 32 hexadecimal digits");
        }
        return new LeaseId(Bytes.wrap(HexFormat.of().parseHex(text)));
    }

    /**
     * Returns whether the lease belongs to a holder or a waiter of a lock or an election. Backups
     * omit the keys of such a lease.
     */
    public boolean isOfLock() {
        return LockLeaseIds.isMarked(bytes);
    }

    /** Returns the ID as 32 hexadecimal digits. */
    @Override
    public String toString() {
        return HexFormat.of().formatHex(bytes.unsafeArray());
    }
}
