package io.flaredb.storage;

import io.flaredb.bytes.Bytes;
import java.nio.ByteBuffer;

/**
 * Identifies a region. ID 0 is reserved for the store itself.
 *
 * @param value unsigned; allocated by the placement driver and never reused
 */
public record RegionId(long value) implements Comparable<RegionId> {
    /** The ID for data that belongs to the whole store or placement driver, not to a region. */
    public static final RegionId STORE = new RegionId(0);

    /** Returns a copy of a key that starts with a region ID, with this ID in its place. */
    public byte[] replaceIn(Bytes key) {
        return ByteBuffer.wrap(key.unsafeArray().clone()).putLong(value).array();
    }

    @Override
    public int compareTo(RegionId other) {
        return Long.compareUnsigned(value, other.value);
    }

    @Override
    public String toString() {
        return Long.toUnsignedString(value);
    }
}
