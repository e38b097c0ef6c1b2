package io.flaredb.kv.lease;

import io.flaredb.bytes.Bytes;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.cas.KeyExpiry;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import org.jspecify.annotations.Nullable;

/**
 * The stored state of a live lease. An ended lease has no record.
 *
 * <pre>
 * [u64 TTL ms][u64 deadline in region time][owner, UTF-8]
 * </pre>
 *
 * @param owner the name of the user that was granted the lease; empty if the caller was not a user
 */
public record LeaseRecord(long ttlMillis, KeyExpiry.Deadline deadline, String owner) {
    private static final int HEADER_BYTES = 2 * Long.BYTES;

    /**
     * Decodes a value of the column family {@code leases}.
     *
     * @throws DataCorruptionException if {@code stored} is not a valid record
     */
    public static LeaseRecord decode(Bytes stored) {
        ByteBuffer in = ByteBuffer.wrap(stored.unsafeArray());
        if (in.remaining() < HEADER_BYTES || in.getLong(0) < 1 || in.getLong(Long.BYTES) < 0) {
            throw new DataCorruptionException("an entry in column family leases is corrupt", null);
        }
        return new LeaseRecord(
                in.getLong(),
                new KeyExpiry.Deadline(in.getLong()),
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

    Bytes encode() {
        byte[] name = owner.getBytes(StandardCharsets.UTF_8);
        return Bytes.wrap(
                ByteBuffer.allocate(HEADER_BYTES + name.length)
                        .putLong(ttlMillis)
                        .putLong(deadline.regionTimeMillis())
                        .put(name)
                        .array());
    }
}
