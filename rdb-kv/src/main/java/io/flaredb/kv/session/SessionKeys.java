package io.flaredb.kv.session;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.RegionId;
import java.nio.ByteBuffer;

/**
 * Keys and values of column family {@code requests}, which remembers how numbered writes ended. All
 * numbers are u64 big-endian but for kinds (u8) and places (u32).
 *
 * <pre>
 * key                                                 value
 * [region id][1]                                      [clock ms][remembered from ms]
 * [region id][2][client id][session start ms]         [lowest][last active ms][last place in the log]
 * [region id][4][client id][session start ms][place]  see ResultBlock
 * </pre>
 *
 * <p>A place in the log is its index times 1,024 plus the number of the command in an entry of
 * several.
 *
 * <p>A block's place is its number modulo {@link ResultBlock#PLACES}: a later block takes the place
 * of one that has left the window, so nothing needs to be deleted. What a block holds counts only
 * as far as its sequences are at or above the session's lowest.
 */
final class SessionKeys {
    static final byte CLOCK = 1;
    static final byte SESSION = 2;
    static final byte BLOCK = 4;

    private static final int SESSION_BYTES = 3 * Long.BYTES + 1;

    private SessionKeys() {}

    static byte[] clock(RegionId region) {
        return ByteBuffer.allocate(Long.BYTES + 1).putLong(region.value()).put(CLOCK).array();
    }

    static byte[] session(RegionId region, SessionId session) {
        return start(SESSION, region, session, 0).array();
    }

    static byte[] block(RegionId region, SessionId session, long block) {
        return start(BLOCK, region, session, Integer.BYTES)
                .putInt(ResultBlock.place(block))
                .array();
    }

    /** Returns the range that contains all result blocks of a session. */
    static KeyRange blocks(RegionId region, SessionId session) {
        return KeyRange.startingWith(Bytes.wrap(start(BLOCK, region, session, 0).array()));
    }

    private static ByteBuffer start(byte kind, RegionId region, SessionId session, int more) {
        return ByteBuffer.allocate(SESSION_BYTES + more)
                .putLong(region.value())
                .put(kind)
                .putLong(session.clientId())
                .putLong(session.startMillis());
    }
}
