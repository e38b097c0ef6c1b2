package io.flaredb.storage.raftlog.segment;

import io.flaredb.storage.raftlog.HardState;
import java.nio.ByteBuffer;
import java.util.zip.CRC32C;
import org.jspecify.annotations.Nullable;

/**
 * The header of a record in a {@link SegmentedLog} file. Numbers are big-endian.
 *
 * <pre>
 *  0          4             8      12              16          24          32          40
 * +----------+-------------+------+---------------+-----------+-----------+-----------+---------+
 * | header   | payload     | kind | payload bytes | synced to | region id | log index | payload |
 * | CRC32C   | CRC32C u32  | u32  | u32           | u64       | u64       | u64       |         |
 * | u32      |             |      |               |           |           |           |         |
 * +----------+-------------+------+---------------+-----------+-----------+-----------+---------+
 * </pre>
 *
 * <p>Records are padded with zeros to a multiple of 8 bytes, so recovery can search for the next
 * record after a corrupt one. The header checksum covers bytes 4 to 40 and is masked with the
 * record's position, so stale records in a recycled file are invalid.
 *
 * @param payloadBytes the length of the payload
 * @param syncedTo the offset up to which the file was durable when this record was written; an
 *     invalid record below that offset is corrupt, not torn
 * @param region the region ID; 0 for a record about the file, unless {@link Kind} specifies
 *     otherwise
 * @param index a value whose meaning depends on the {@link Kind}
 */
record RecordHeader(Kind kind, int payloadBytes, long syncedTo, long region, long index) {
    static final int HEADER_BYTES = 40;
    static final int ALIGNMENT = 8;

    private static final int PAYLOAD_CHECKSUM_AT = 4;
    private static final int KIND_AT = 8;

    /** An odd multiplier, so that equal offsets in different segments have different masks. */
    private static final long MASK_MULTIPLIER = 0x9e3779b97f4a7c15L;

    enum Kind {
        /**
         * The first record of a segment. The index field is the end offset of the previous segment;
         * the region field is the number of {@link #STATE} records that follow.
         */
        START(1),
        /**
         * The state of one region's log, written after {@link #START}. The index field is the first
         * index.
         */
        STATE(2),
        /** An appended entry. */
        ENTRY(3),
        /** An appended configuration change entry. */
        CONFIGURATION(4),
        /** An entry relocated from an old segment so that the old segment can be retired. */
        MOVED_ENTRY(5),
        MOVED_CONFIGURATION(6),
        /** Removes the entries below the index. */
        TRUNCATE_PREFIX(7),
        /** Removes the entries above the index. */
        TRUNCATE_SUFFIX(8),
        /** Removes all entries. The index field is the index of the next entry. */
        RESET(9),
        /** Marks all preceding records as durable. The next record overwrites this marker. */
        SYNCED(10),
        /** The term and vote of the region's replica; see {@link HardState}. */
        HARD_STATE(11);

        private static final Kind[] BY_CODE = new Kind[values().length + 1];

        static {
            for (Kind kind : values()) {
                BY_CODE[kind.code] = kind;
            }
        }

        private final int code;

        Kind(int code) {
            this.code = code;
        }

        static Kind ofEntry(boolean configuration) {
            return configuration ? CONFIGURATION : ENTRY;
        }

        static Kind ofMovedEntry(boolean configuration) {
            return configuration ? MOVED_CONFIGURATION : MOVED_ENTRY;
        }
    }

    /**
     * Combines a segment number and an offset into a position. Positions are unique because segment
     * numbers are never reused.
     */
    static long position(int segment, int offset) {
        return (long) segment << Integer.SIZE | offset;
    }

    static int segment(long position) {
        return (int) (position >>> Integer.SIZE);
    }

    static int offset(long position) {
        return (int) position;
    }

    /** Returns the size of a record with the given payload length, including header and padding. */
    static int sizeBytes(int payloadBytes) {
        return (HEADER_BYTES + payloadBytes + ALIGNMENT - 1) & -ALIGNMENT;
    }

    int sizeBytes() {
        return sizeBytes(payloadBytes);
    }

    /**
     * Writes the header for {@code payload} into {@code out}, which must have the size of a header.
     */
    void encode(long position, byte[] payload, ByteBuffer out, CRC32C crc) {
        crc.reset();
        crc.update(payload);
        out.clear()
                .putInt(0)
                .putInt((int) crc.getValue())
                .putInt(kind.code)
                .putInt(payloadBytes)
                .putLong(syncedTo)
                .putLong(region)
                .putLong(index)
                .flip();
        crc.reset();
        crc.update(
                out.array(),
                out.arrayOffset() + PAYLOAD_CHECKSUM_AT,
                HEADER_BYTES - PAYLOAD_CHECKSUM_AT);
        out.putInt(0, masked(crc, position));
    }

    /**
     * Decodes the header at buffer offset {@code at}, which corresponds to the log position {@code
     * position}. Returns null if there is no valid header.
     */
    static @Nullable RecordHeader decode(ByteBuffer in, int at, long position) {
        if (in.limit() - at < HEADER_BYTES) {
            return null;
        }
        int code = in.getInt(at + KIND_AT);
        if (code <= 0
                || code >= Kind.BY_CODE.length
                || in.getInt(at) != checksum(in, at, position)) {
            return null;
        }
        return new RecordHeader(
                Kind.BY_CODE[code],
                in.getInt(at + 12),
                in.getLong(at + 16),
                in.getLong(at + 24),
                in.getLong(at + 32));
    }

    /**
     * Returns whether the payload of the record at {@code at} is complete and matches its checksum.
     */
    boolean isPayloadIntact(ByteBuffer in, int at) {
        if (payloadBytes < 0 || payloadBytes > in.limit() - at - HEADER_BYTES) {
            return false;
        }
        CRC32C crc = new CRC32C();
        crc.update(in.slice(at + HEADER_BYTES, payloadBytes));
        return in.getInt(at + PAYLOAD_CHECKSUM_AT) == (int) crc.getValue();
    }

    byte[] payload(ByteBuffer in, int at) {
        byte[] payload = new byte[payloadBytes];
        in.get(at + HEADER_BYTES, payload);
        return payload;
    }

    private static int checksum(ByteBuffer in, int at, long position) {
        CRC32C crc = new CRC32C();
        crc.update(in.slice(at + PAYLOAD_CHECKSUM_AT, HEADER_BYTES - PAYLOAD_CHECKSUM_AT));
        return masked(crc, position);
    }

    private static int masked(CRC32C crc, long position) {
        return (int) crc.getValue() ^ Long.hashCode(position * MASK_MULTIPLIER);
    }
}
