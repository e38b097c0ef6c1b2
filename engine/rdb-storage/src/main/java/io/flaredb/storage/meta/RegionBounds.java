package io.flaredb.storage.meta;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import java.nio.BufferUnderflowException;
import java.nio.ByteBuffer;

/**
 * The key range of a region, and the epoch version that identifies it. Storage, snapshots and the
 * Raft log share one encoding:
 *
 * <pre>
 * [version u64 BE][start size u16 BE][start key][end key]
 * </pre>
 *
 * @param version increases with every change of the range
 */
public record RegionBounds(long version, KeyRange range) {
    /** The bounds of a replica that has stored none. */
    public static final RegionBounds NONE = new RegionBounds(0, KeyRange.ALL);

    public boolean isNewerThan(RegionBounds other) {
        return Long.compareUnsigned(version, other.version) > 0;
    }

    public byte[] encode() {
        byte[] start = range.startInclusive().unsafeArray();
        byte[] end = range.endExclusive().unsafeArray();
        return ByteBuffer.allocate(Long.BYTES + Short.BYTES + start.length + end.length)
                .putLong(version)
                .putShort((short) start.length)
                .put(start)
                .put(end)
                .array();
    }

    /**
     * Decodes the rest of a buffer.
     *
     * @throws IllegalArgumentException if it is truncated or the range is empty
     */
    public static RegionBounds decode(ByteBuffer in) {
        try {
            long version = in.getLong();
            byte[] start = new byte[Short.toUnsignedInt(in.getShort())];
            byte[] end = new byte[in.get(start).remaining()];
            in.get(end);
            KeyRange range = new KeyRange(Bytes.wrap(start), Bytes.wrap(end));
            if (range.isEmpty()) {
                throw new IllegalArgumentException("the range of a region is empty");
            }
            return new RegionBounds(version, range);
        } catch (BufferUnderflowException e) {
            throw new IllegalArgumentException("the range of a region is truncated", e);
        }
    }
}
