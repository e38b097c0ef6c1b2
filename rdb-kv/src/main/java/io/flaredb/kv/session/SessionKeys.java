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
 * key                                                value
 * [region id][1]                                     [clock ms][retained from ms]
 * [region id][2][client id][session start ms]        [lowest][last active ms][last log position]
 * [region id][4][client id][session start ms][slot]  see ResultBlock
 * [region id][5][owner]                              [retained from ms]
 * [region id][6][owner][client id][session start ms]        as kind 2
 * [region id][7][owner][client id][session start ms][slot]  as kind 4
 * </pre>
 *
 * <p>Kinds 2 and 4 hold the sessions that have no owner. Kinds 5 to 7 need cluster version 2.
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
    static final byte OWNED_SESSION = 6;
    static final byte OWNED_BLOCK = 7;

    private static final int SESSION_BYTES = 3 * Long.BYTES + 1;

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
        return start(session.hasOwner() ? OWNED_SESSION : SESSION, region, session, 0).array();
    }

    static byte[] block(RegionId region, SessionId session, long block) {
        return start(blockKind(session), region, session, Integer.BYTES)
                .putInt(ResultBlock.slot(block))
                .array();
    }

    /** Returns the range that contains all result blocks of a session. */
    static KeyRange blocks(RegionId region, SessionId session) {
        return KeyRange.startingWith(
                Bytes.wrap(start(blockKind(session), region, session, 0).array()));
    }

    private static byte blockKind(SessionId session) {
        return session.hasOwner() ? OWNED_BLOCK : BLOCK;
    }

    private static ByteBuffer start(
            byte kind, RegionId region, SessionId session, int suffixBytes) {
        int ownerBytes = session.hasOwner() ? Long.BYTES : 0;
        ByteBuffer key =
                ByteBuffer.allocate(SESSION_BYTES + ownerBytes + suffixBytes)
                        .putLong(region.value())
                        .put(kind);
        if (session.hasOwner()) {
            key.putLong(session.owner());
        }
        return key.putLong(session.clientId()).putLong(session.startMillis());
    }
}
