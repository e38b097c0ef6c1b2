package io.flaredb.storage.raftlog.segment;

import io.flaredb.storage.raftlog.HardState;
import java.nio.ByteBuffer;
import java.util.zip.CRC32C;
import org.jspecify.annotations.Nullable;

/**
 * The head of a record in a file of the {@link SegmentedLog}. Numbers are big-endian.
 *
 * <pre>
 *  0          4             8      12              16          24          32          40
 * +----------+-------------+------+---------------+-----------+-----------+-----------+---------+
 * | head's   | payload's   | kind | payload bytes | synced to | region id | log index | payload |
 * | CRC32C   | CRC32C u32  | u32  | u32           | u64       | u64       | u64       |         |
 * | u32      |             |      |               |           |           |           |         |
 * +----------+-------------+------+---------------+-----------+-----------+-----------+---------+
 * </pre>
 *
 * <p>Zeros fill it up to a multiple of 8 bytes, so that the next one can be looked for behind one
 * that is damaged. The head's checksum is that of the bytes from 4 to 40, combined with the
 * record's position: what a file held before it was used again never passes for new.
 *
 * @param payloadBytes length of the payload
 * @param syncedTo up to which offset the file was known to be durable when this was written: a
 *     record before it that does not check out is damaged, not torn
 * @param region 0 if the record is about the file, unless {@link Kind} says more
 * @param index what {@link Kind} says
 */
record RecordHeader(Kind kind, int payloadBytes, long syncedTo, long region, long index) {
    static final int HEAD_BYTES = 40;
    static final int ALIGNMENT = 8;

    private static final int PAYLOAD_CHECKSUM_AT = 4;
    private static final int KIND_AT = 8;

    /** Odd, so that positions which differ only in the file's number have different masks. */
    private static final long SPREAD = 0x9e3779b97f4a7c15L;

    enum Kind {
        /**
         * First in each file; index: where the records of the file before it end; region: how many
         * {@link #STATE} follow.
         */
        START(1),
        /** Behind {@link #START}, of each region that has a log; index: its first entry's. */
        STATE(2),
        /** An entry, appended. */
        ENTRY(3),
        /** The same, of one that changes the group's members. */
        CONFIGURATION(4),
        /** An entry once more, so that the file it was in can go. */
        MOVED_ENTRY(5),
        MOVED_CONFIGURATION(6),
        /** Entries below the index are cut off. */
        PREFIX_CUT(7),
        /** Entries above the index are cut off. */
        SUFFIX_CUT(8),
        /** All entries are gone, the next one has the index. */
        RESET(9),
        /** All is durable up to here. The next record takes its place. */
        SYNCED(10),
        /** Term and vote of the region's replica, see {@link HardState}. */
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

    /** Where a record is, in all files ever: their numbers are never used again. */
    static long position(int segment, int offset) {
        return (long) segment << Integer.SIZE | offset;
    }

    static int segment(long position) {
        return (int) (position >>> Integer.SIZE);
    }

    static int offset(long position) {
        return (int) position;
    }

    /** What a record with such a payload takes. */
    static int sizeBytes(int payloadBytes) {
        return (HEAD_BYTES + payloadBytes + ALIGNMENT - 1) & -ALIGNMENT;
    }

    int sizeBytes() {
        return sizeBytes(payloadBytes);
    }

    /** Writes the head for a payload into {@code out}, which is as long as that. */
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
                HEAD_BYTES - PAYLOAD_CHECKSUM_AT);
        out.putInt(0, masked(crc, position));
    }

    /** The head at {@code at}, where the file's {@code position} is; null: there is none. */
    static @Nullable RecordHeader decode(ByteBuffer in, int at, long position) {
        if (in.limit() - at < HEAD_BYTES) {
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

    /** Whether the payload behind the head at {@code at} is what was written. */
    boolean isWhole(ByteBuffer in, int at) {
        if (payloadBytes < 0 || payloadBytes > in.limit() - at - HEAD_BYTES) {
            return false;
        }
        CRC32C crc = new CRC32C();
        crc.update(in.slice(at + HEAD_BYTES, payloadBytes));
        return in.getInt(at + PAYLOAD_CHECKSUM_AT) == (int) crc.getValue();
    }

    byte[] payload(ByteBuffer in, int at) {
        byte[] payload = new byte[payloadBytes];
        in.get(at + HEAD_BYTES, payload);
        return payload;
    }

    private static int checksum(ByteBuffer in, int at, long position) {
        CRC32C crc = new CRC32C();
        crc.update(in.slice(at + PAYLOAD_CHECKSUM_AT, HEAD_BYTES - PAYLOAD_CHECKSUM_AT));
        return masked(crc, position);
    }

    private static int masked(CRC32C crc, long position) {
        return (int) crc.getValue() ^ Long.hashCode(position * SPREAD);
    }
}
