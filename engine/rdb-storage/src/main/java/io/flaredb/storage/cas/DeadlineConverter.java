package io.flaredb.storage.cas;

import io.flaredb.bytes.Bytes;
import io.flaredb.storage.BatchPage;
import io.flaredb.storage.ScanPage;
import io.flaredb.storage.meta.DeadlineOffsets;
import java.nio.ByteBuffer;
import java.util.function.LongUnaryOperator;
import org.jspecify.annotations.Nullable;

/**
 * Converts the deadlines in entries between their stored form and region time; see {@link
 * DeadlineOffsets}. Immutable.
 */
public final class DeadlineConverter {
    private static final int LEASE_DEADLINE_POSITION = Long.BYTES;

    private final DeadlineOffsets offsets;
    private final int sign;

    private DeadlineConverter(DeadlineOffsets offsets, int sign) {
        this.offsets = offsets;
        this.sign = sign;
    }

    public static DeadlineConverter toRegionTime(DeadlineOffsets offsets) {
        return new DeadlineConverter(offsets, -1);
    }

    public static DeadlineConverter toStored(DeadlineOffsets offsets) {
        return new DeadlineConverter(offsets, 1);
    }

    /** Saturates. Only a deadline that has passed can fall below 0. */
    private long shift(long offsetMillis, long millis) {
        return Math.max(0, millis + Math.min(sign * offsetMillis, Long.MAX_VALUE - millis));
    }

    public KeyExpiry expiry(Bytes key, KeyExpiry expiry) {
        return !offsets.isEmpty() && expiry instanceof KeyExpiry.Deadline(long millis)
                ? new KeyExpiry.Deadline(shift(offsets.at(key).keyMillis(), millis))
                : expiry;
    }

    public CasHeader header(Bytes key, CasHeader header) {
        KeyExpiry expiry = header.expiry();
        return expiry == null
                ? header
                : new CasHeader(header.version(), expiry(key, expiry), header.largeValueBytes());
    }

    public @Nullable CasValue value(Bytes key, @Nullable CasValue value) {
        if (value == null) {
            return null;
        }
        KeyExpiry expiry = value.expiry();
        return expiry == null
                ? value
                : new CasValue(value.version(), value.value(), expiry(key, expiry));
    }

    public ExpiryEntry indexEntry(ExpiryEntry entry) {
        return new ExpiryEntry(entry.key(), expiry(entry.key(), entry.expiry()));
    }

    public BatchPage<CasEntry> page(BatchPage<CasEntry> page) {
        return offsets.isEmpty()
                ? page
                : new BatchPage<>(
                        page.entries().stream().map(this::entry).toList(), page.keysDone());
    }

    public ScanPage<CasEntry> page(ScanPage<CasEntry> page) {
        return offsets.isEmpty()
                ? page
                : new ScanPage<>(
                        page.entries().stream().map(this::entry).toList(), page.resumeKey());
    }

    private CasEntry entry(CasEntry entry) {
        KeyExpiry expiry = entry.expiry();
        return expiry == null
                ? entry
                : new CasEntry(
                        entry.key(), entry.version(), entry.value(), expiry(entry.key(), expiry));
    }

    /** Converts the deadline of an encoded lease. */
    public Bytes lease(Bytes leaseId, Bytes lease) {
        return offsets.isEmpty()
                ? lease
                : mapLeaseDeadline(
                        lease, millis -> shift(offsets.at(leaseId).leaseMillis(), millis));
    }

    /**
     * Replaces the deadline of an encoded lease, which is its second u64. A corrupt lease is left
     * for its decoder to report.
     */
    public static Bytes mapLeaseDeadline(Bytes lease, LongUnaryOperator mapper) {
        if (lease.size() < LEASE_DEADLINE_POSITION + Long.BYTES) {
            return lease;
        }
        ByteBuffer copy = ByteBuffer.wrap(lease.unsafeArray().clone());
        long millis = copy.getLong(LEASE_DEADLINE_POSITION);
        return millis < 0
                ? lease
                : Bytes.wrap(
                        copy.putLong(LEASE_DEADLINE_POSITION, mapper.applyAsLong(millis)).array());
    }
}
