package io.flaredb.storage.cas;

import io.flaredb.bytes.Bytes;
import io.flaredb.storage.DataCorruptionException;
import java.nio.ByteBuffer;
import java.util.Arrays;

/**
 * Encodes and decodes the stored value of a CAS key.
 *
 * <pre>
 *  0               8
 * +---------------+----------------+
 * | version       | value          |
 * | u64 BE, not 0 | 0 to 4 MiB     |
 * +---------------+----------------+
 * </pre>
 */
public final class CasRecord {
    private CasRecord() {}

    public static byte[] encode(CasValue record) {
        byte[] value = record.value().unsafeArray();
        return ByteBuffer.allocate(Long.BYTES + value.length)
                .putLong(record.version())
                .put(value)
                .array();
    }

    /**
     * Decodes a stored value.
     *
     * @throws DataCorruptionException if {@code stored} is too short or has version 0
     */
    public static CasValue decode(Bytes key, byte[] stored) {
        return new CasValue(
                version(key, stored),
                Bytes.wrap(Arrays.copyOfRange(stored, Long.BYTES, stored.length)));
    }

    /**
     * Decodes only the version.
     *
     * @param stored at least the first eight bytes of the stored value
     * @throws DataCorruptionException if {@code stored} is too short or has version 0
     */
    public static long version(Bytes key, byte[] stored) {
        long version = stored.length < Long.BYTES ? 0 : ByteBuffer.wrap(stored).getLong();
        if (version == 0) {
            throw new DataCorruptionException(
                    "the entry of key " + key + " in column family cas has no version", null);
        }
        return version;
    }
}
