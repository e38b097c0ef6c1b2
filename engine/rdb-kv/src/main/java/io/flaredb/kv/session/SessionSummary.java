package io.flaredb.kv.session;

import io.flaredb.kv.command.ResultCodec;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.ReplicaStorage;
import java.nio.ByteBuffer;

/**
 * The stored entry that describes all sessions of a region. Its fields are encoded in this order.
 *
 * @param area see {@link SessionKeys}
 * @param clockMillis the highest time in any applied entry
 * @param idleSinceMillis see {@link SessionStore#idleSinceMillis}
 */
record SessionSummary(
        byte area, long clockMillis, long sharedFloor, long highestFloor, long idleSinceMillis) {
    static final SessionSummary EMPTY =
            new SessionSummary(SessionKeys.FIRST_AREA, 0, 0, 0, Long.MAX_VALUE);

    private static final int BYTES = 1 + 4 * Long.BYTES;

    static SessionSummary read(ReplicaStorage storage, RegionId region) {
        byte[] stored = storage.getRegionState(ColumnFamily.REQUESTS, SessionKeys.summary(region));
        return stored == null ? EMPTY : decode(stored);
    }

    static SessionSummary decode(byte[] stored) {
        if (stored.length != BYTES
                || (stored[0] != SessionKeys.FIRST_AREA && stored[0] != SessionKeys.SECOND_AREA)) {
            throw ResultCodec.corrupt();
        }
        ByteBuffer in = ByteBuffer.wrap(stored);
        return new SessionSummary(in.get(), in.getLong(), in.getLong(), in.getLong(), in.getLong());
    }

    byte[] encode() {
        return ByteBuffer.allocate(BYTES)
                .put(area)
                .putLong(clockMillis)
                .putLong(sharedFloor)
                .putLong(highestFloor)
                .putLong(idleSinceMillis)
                .array();
    }
}
