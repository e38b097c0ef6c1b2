package io.flaredb.kv.lease;

import io.flaredb.bytes.Bytes;
import io.flaredb.kv.command.Outage;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.cas.KeyExpiry;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import org.jspecify.annotations.Nullable;

/**
 * The terms of a lease, as a region and an etcd key space store them.
 *
 * <pre>
 * [u64 TTL ms][u64 deadline in region time][u8 extensions][owner, UTF-8]
 * </pre>
 *
 * <p>{@link io.flaredb.storage.cas.DeadlineConverter} relies on the position of the deadline.
 *
 * @param extensions the number of grace periods since the grant or the last renewal
 * @param owner the name of the user that was granted the lease; empty if the caller was not a user
 */
public record LeaseRecord(
        long ttlMillis, KeyExpiry.Deadline deadline, int extensions, String owner) {
    static final int HEADER_BYTES = 2 * Long.BYTES + 1;

    /** Long enough for a client to reconnect and to find the new leader. */
    private static final long MIN_GRACE_MILLIS = 5_000;

    /** Without a limit, repeated elections would keep a dead client's lease (etcd-io/etcd#9395). */
    private static final int MAX_EXTENSIONS = 3;

    /**
     * Decodes the stored form.
     *
     * @throws DataCorruptionException if {@code stored} is not a valid record
     */
    public static LeaseRecord decode(Bytes stored) {
        ByteBuffer in = ByteBuffer.wrap(stored.unsafeArray());
        if (in.remaining() < HEADER_BYTES || in.getLong(0) < 1 || in.getLong(Long.BYTES) < 0) {
            throw new DataCorruptionException("an entry in column family leases is corrupt");
        }
        return new LeaseRecord(
                in.getLong(),
                new KeyExpiry.Deadline(in.getLong()),
                Byte.toUnsignedInt(in.get()),
                StandardCharsets.UTF_8.decode(in).toString());
    }

    /**
     * Returns whether a caller may renew, revoke and read the lease.
     *
     * @param requester the name of a user, or null for an administrator
     */
    public boolean isAccessibleTo(@Nullable String requester) {
        return requester == null || requester.equals(owner);
    }

    /**
     * Returns this lease with a grace period after an outage, or unchanged if it gets none. The
     * period is as long as the outage or the TTL, whichever is shorter, but at least 5 s.
     */
    public LeaseRecord extendedAfter(Outage outage) {
        boolean renewedSince =
                extensions == 0 && deadline.regionTimeMillis() - ttlMillis >= outage.endMillis();
        if (renewedSince || extensions >= MAX_EXTENSIONS) {
            return this;
        }
        long graceMillis = Math.max(MIN_GRACE_MILLIS, Math.min(outage.durationMillis(), ttlMillis));
        return new LeaseRecord(
                ttlMillis,
                KeyExpiry.Deadline.after(outage.endMillis(), graceMillis),
                extensions + 1,
                owner);
    }

    /** Returns this lease with another deadline. */
    public LeaseRecord withDeadline(KeyExpiry.Deadline next) {
        return new LeaseRecord(ttlMillis, next, extensions, owner);
    }

    /** Returns the stored form. */
    public Bytes encode() {
        byte[] name = owner.getBytes(StandardCharsets.UTF_8);
        return Bytes.wrap(
                ByteBuffer.allocate(HEADER_BYTES + name.length)
                        .putLong(ttlMillis)
                        .putLong(deadline.regionTimeMillis())
                        .put((byte) extensions)
                        .put(name)
                        .array());
    }
}
