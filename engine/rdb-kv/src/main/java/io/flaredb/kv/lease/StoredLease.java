package io.flaredb.kv.lease;

import io.flaredb.bytes.Bytes;
import io.flaredb.storage.DataCorruptionException;
import java.nio.ByteBuffer;
import org.jspecify.annotations.Nullable;

/**
 * A value of the column family {@code leases}. An ended lease keeps it until its keys are deleted.
 *
 * <pre>
 * [{@link LeaseRecord}]                                         untracked
 * [{@link LeaseRecord}][u8 0xff][u8 state][{@link LeaseRanges}]    live (1) or ended (2)
 * </pre>
 *
 * <p>The record ends with the owner's name in UTF-8, which never has the byte {@code 0xff}.
 *
 * @param keys where the lease may have keys
 */
public record StoredLease(LeaseRecord terms, State state, LeaseRanges keys) {
    /** Set in the second half of the ID of a lease that was never {@link State#UNTRACKED}. */
    static final long TRACKED_BIT = Long.MIN_VALUE;

    private static final byte SEPARATOR = (byte) 0xff;

    /** The ordinals are stored. */
    public enum State {
        /** Live, and granted before format 19. Its keys can be anywhere. */
        UNTRACKED,
        LIVE,
        ENDED
    }

    /**
     * Decodes a stored value.
     *
     * @throws DataCorruptionException if it is not valid
     */
    public static StoredLease decode(Bytes stored) {
        byte[] bytes = stored.unsafeArray();
        int end = LeaseRecord.HEADER_BYTES;
        while (end < bytes.length && bytes[end] != SEPARATOR) {
            end++;
        }
        if (end >= bytes.length) {
            return new StoredLease(LeaseRecord.decode(stored), State.UNTRACKED, LeaseRanges.ALL);
        }
        int state = end + 1 < bytes.length ? bytes[end + 1] : 0;
        if (state < 1 || state >= State.values().length) {
            throw new DataCorruptionException("the state of a lease is corrupt");
        }
        return new StoredLease(
                LeaseRecord.decode(stored.slice(0, end)),
                State.values()[state],
                new LeaseRanges(stored.slice(end + 2)));
    }

    /** Decodes a stored value, or returns null if there is none or its lease has ended. */
    public static @Nullable StoredLease decodeLive(@Nullable Bytes stored) {
        StoredLease lease = stored == null ? null : decode(stored);
        return lease == null || lease.hasEnded() ? null : lease;
    }

    /**
     * Returns whether a lease stays stored for as long as it has keys.
     *
     * @param versionBase that of the lease's region
     */
    public static boolean isTracked(Bytes leaseId, long versionBase) {
        return (sequenceOf(leaseId) & TRACKED_BIT) != 0 && !precedesRecovery(leaseId, versionBase);
    }

    /**
     * Returns whether an unsafe recovery, which raises the version base, may have lost changes of a
     * lease.
     */
    static boolean precedesRecovery(Bytes leaseId, long versionBase) {
        // Above a base that has the bit, every sequence has it too.
        long sequence = versionBase < 0 ? sequenceOf(leaseId) : sequenceOf(leaseId) & ~TRACKED_BIT;
        return Long.compareUnsigned(sequence, versionBase) <= 0;
    }

    private static long sequenceOf(Bytes leaseId) {
        return ByteBuffer.wrap(leaseId.unsafeArray()).getLong(Long.BYTES);
    }

    public boolean hasEnded() {
        return state == State.ENDED;
    }

    StoredLease withTerms(LeaseRecord next) {
        return new StoredLease(next, state, keys);
    }

    /** Returns the stored form. */
    public Bytes encode() {
        return state == State.UNTRACKED
                ? terms.encode()
                : terms.encode()
                        .concat(Bytes.wrap(new byte[] {SEPARATOR, (byte) state.ordinal()}))
                        .concat(keys.encoded());
    }
}
