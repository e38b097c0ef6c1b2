package io.flaredb.bytes.internal;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import java.util.Arrays;

/**
 * A lease ID is <i>aligned</i> if its second and third bytes are {@code fe ed}. Its first byte then
 * selects its region, so it reveals no more than that byte of a region boundary. No UTF-8 text has
 * the byte {@code fe}. All methods also accept the prefix of an ID.
 */
public final class AlignedLeaseIds {

    private static final byte[] MARK = {(byte) 0xfe, (byte) 0xed};

    private AlignedLeaseIds() {}

    public static boolean isAligned(Bytes leaseId) {
        return Arrays.equals(leaseId.unsafeArray(), 1, 1 + MARK.length, MARK, 0, MARK.length);
    }

    public static Bytes align(Bytes leaseId) {
        byte[] aligned = leaseId.toByteArray();
        System.arraycopy(MARK, 0, aligned, 1, MARK.length);
        return Bytes.wrap(aligned);
    }

    /** Returns the range of all IDs with the same first byte. */
    public static KeyRange neighborhood(Bytes leaseId) {
        return KeyRange.startingWith(leaseId.slice(0, 1));
    }
}
