package io.flaredb.bytes.internal;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.ExpiryLimits;
import java.util.Arrays;

/**
 * Marks the leases of locks and elections: bytes 5 to 8 of their IDs are {@code lock} in ASCII. The
 * key of an election has an arbitrary name and value, so only its lease identifies it.
 */
public final class LockLeaseIds {
    private static final byte[] MARK = {'l', 'o', 'c', 'k'};
    private static final int END = ExpiryLimits.LEASE_ID_PREFIX_BYTES;
    private static final int START = END - MARK.length;

    private LockLeaseIds() {}

    /** Returns whether a lease ID, or its prefix, has the mark. */
    public static boolean isMarked(Bytes leaseId) {
        return Arrays.equals(leaseId.unsafeArray(), START, END, MARK, 0, MARK.length);
    }

    /** Turns random bytes into an ID prefix that has the mark exactly if it is for a lock. */
    public static Bytes prefixOf(byte[] random, boolean isForLock) {
        byte[] prefix = Arrays.copyOf(random, END);
        if (isForLock) {
            System.arraycopy(MARK, 0, prefix, START, MARK.length);
        } else if (Arrays.equals(prefix, START, END, MARK, 0, MARK.length)) {
            prefix[START]++;
        }
        return Bytes.wrap(prefix);
    }
}
