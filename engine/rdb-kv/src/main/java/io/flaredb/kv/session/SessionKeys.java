package io.flaredb.kv.session;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.RegionId;
import java.nio.ByteBuffer;

/**
 * Builds the keys of the {@code requests} column family, which stores the deduplication records.
 * Kinds are u8, slots are u32 and all other numbers are u64. All are big-endian.
 *
 * <pre>
 * key                                                       value
 * [region id][1]                                            [clock ms][retained from ms]
 * [region id][2][owner][client id][session start ms]        [lowest][last active ms][last position]
 * [region id][4][owner][client id][session start ms][slot]  see ResultBlock
 * [region id][5][owner]                                     [retained from ms]
 * </pre>
 *
 * <p>A log position is the log index times 1,024, plus the command's offset within a batch entry.
 *
 * <p>A block's slot is its number modulo {@link ResultBlock#SLOTS}. A new block overwrites one that
 * has left the window, so no deletes are needed. Stored results below the session's lowest sequence
 * number are ignored.
 */
final class SessionKeys {
    static final byte CLOCK = 1;
    static final byte SESSION = 2;
    static final byte BLOCK = 4;
    static final byte OWNER_FLOOR = 5;

    private static final int SESSION_BYTES = 4 * Long.BYTES + 1;

    private SessionKeys() {}

    static byte[] clock(RegionId region) {
        return ByteBuffer.allocate(Long.BYTES + 1).putLong(region.value()).put(CLOCK).array();
    }

    static byte[] ownerFloor(RegionId region, long owner) {
        return ByteBuffer.allocate(2 * Long.BYTES + 1)
                .putLong(region.value())
                .put(OWNER_FLOOR)
                .putLong(owner)
                .array();
    }

    static byte[] session(RegionId region, SessionId session) {
        return start(SESSION, region, session, 0).array();
    }

    static byte[] block(RegionId region, SessionId session, long block) {
        return start(BLOCK, region, session, Integer.BYTES).putInt(ResultBlock.slot(block)).array();
    }

    /** Returns the range that contains all result blocks of a session. */
    static KeyRange blocks(RegionId region, SessionId session) {
        return KeyRange.startingWith(Bytes.wrap(start(BLOCK, region, session, 0).array()));
    }

    private static ByteBuffer start(
            byte kind, RegionId region, SessionId session, int suffixBytes) {
        return ByteBuffer.allocate(SESSION_BYTES + suffixBytes)
                .putLong(region.value())
                .put(kind)
                .putLong(session.owner())
                .putLong(session.clientId())
                .putLong(session.startMillis());
    }
}
