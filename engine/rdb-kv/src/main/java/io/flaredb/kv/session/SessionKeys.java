package io.flaredb.kv.session;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.RegionId;
import java.nio.ByteBuffer;

/**
 * Builds the keys of the {@code requests} column family, which stores the deduplication records.
 * Areas and kinds are u8, slots are u32 and all other numbers are u64. All are big-endian.
 *
 * <pre>
 * key                                                             value
 * [region id][0]                                                  see SessionSummary
 * [region id][area][1][owner]                                     [retained from ms]
 * [region id][area][2][owner]                                     [sessions][size of results]
 * [region id][area][3][owner][client id][session start ms]        see SessionState
 * [region id][area][4][owner][client id][session start ms][slot]  see ResultBlock
 * </pre>
 *
 * <p>A block's slot is its number modulo {@link ResultBlock#SLOTS}. A new block overwrites one that
 * has left the window, so no deletes are needed. Stored results below the session's lowest sequence
 * number are ignored.
 *
 * @param area 1 or 2. The summary names the current one, and a merge fills the other
 */
record SessionKeys(RegionId region, byte area) {
    static final byte SUMMARY = 0;
    static final byte FIRST_AREA = 1;
    static final byte SECOND_AREA = 2;

    static final byte OWNER_FLOOR = 1;
    static final byte OWNER_USAGE = 2;
    static final byte SESSION = 3;
    static final byte BLOCK = 4;

    static final int KIND_OFFSET = Long.BYTES + 1;

    static byte[] summary(RegionId region) {
        return ByteBuffer.allocate(KIND_OFFSET).putLong(region.value()).put(SUMMARY).array();
    }

    /** Reads the session ID that follows the kind. */
    static SessionId sessionId(ByteBuffer key) {
        long owner = key.getLong();
        return new SessionId(key.getLong(), key.getLong(), owner);
    }

    SessionKeys otherArea() {
        return new SessionKeys(region, area == FIRST_AREA ? SECOND_AREA : FIRST_AREA);
    }

    byte[] ownerFloor(long owner) {
        return start(OWNER_FLOOR, Long.BYTES).putLong(owner).array();
    }

    byte[] ownerUsage(long owner) {
        return start(OWNER_USAGE, Long.BYTES).putLong(owner).array();
    }

    byte[] session(SessionId session) {
        return start(SESSION, session, 0).array();
    }

    byte[] block(SessionId session, long block) {
        return start(BLOCK, session, Integer.BYTES).putInt(ResultBlock.slot(block)).array();
    }

    KeyRange all() {
        return startingWith(ByteBuffer.allocate(KIND_OFFSET).putLong(region.value()).put(area));
    }

    KeyRange all(byte kind) {
        return startingWith(start(kind, 0));
    }

    KeyRange sessionsOf(long owner) {
        return startingWith(start(SESSION, Long.BYTES).putLong(owner));
    }

    KeyRange blocksOf(SessionId session) {
        return startingWith(start(BLOCK, session, 0));
    }

    private static KeyRange startingWith(ByteBuffer prefix) {
        byte[] bytes = new byte[prefix.position()];
        prefix.get(0, bytes);
        return KeyRange.startingWith(Bytes.wrap(bytes));
    }

    private ByteBuffer start(byte kind, SessionId session, int suffixBytes) {
        return start(kind, 3 * Long.BYTES + suffixBytes)
                .putLong(session.owner())
                .putLong(session.clientId())
                .putLong(session.startMillis());
    }

    private ByteBuffer start(byte kind, int suffixBytes) {
        return ByteBuffer.allocate(KIND_OFFSET + 1 + suffixBytes)
                .putLong(region.value())
                .put(area)
                .put(kind);
    }
}
