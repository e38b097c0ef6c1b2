package io.flaredb.rpc;

import java.nio.ByteBuffer;
import java.util.UUID;

/** Encodes a UUID as 16 big-endian bytes, the format used in RPCs and on disk. */
public final class UuidBytes {
    public static final int LENGTH = 16;

    private UuidBytes() {}

    public static byte[] encode(UUID uuid) {
        return ByteBuffer.allocate(LENGTH)
                .putLong(uuid.getMostSignificantBits())
                .putLong(uuid.getLeastSignificantBits())
                .array();
    }

    /**
     * Decodes the output of {@link #encode}.
     *
     * @param bytes exactly {@value #LENGTH} bytes
     */
    public static UUID decode(byte[] bytes) {
        ByteBuffer buffer = ByteBuffer.wrap(bytes);
        return new UUID(buffer.getLong(), buffer.getLong());
    }
}
