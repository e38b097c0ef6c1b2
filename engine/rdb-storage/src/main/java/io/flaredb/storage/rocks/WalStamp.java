package io.flaredb.storage.rocks;

import java.nio.ByteBuffer;
import org.jspecify.annotations.Nullable;

/**
 * The last bytes of every WAL record. They are log data, which RocksDB skips during recovery.
 *
 * <p>The position of a write is the lowest sequence number that it can have received. It is greater
 * than all sequence numbers of earlier writes.
 *
 * <pre>
 * [run u64][previous u64][synced u64]
 * </pre>
 *
 * @param run as in {@link SyncMark}. It tells a stamp from a value that resembles one
 * @param previous the position of the preceding write to the WAL
 * @param synced the position of the last write that was synced before this one began
 */
record WalStamp(long run, long previous, long synced) {
    private static final int BYTES = 3 * Long.BYTES;

    /** Returns the stamp at the end of a payload, or null if it has none of this run. */
    static @Nullable WalStamp find(ByteBuffer payload, SyncMark mark) {
        if (payload.limit() < BYTES || mark.equals(SyncMark.NONE)) {
            return null;
        }
        ByteBuffer bytes = payload.slice(payload.limit() - BYTES, BYTES);
        WalStamp stamp = new WalStamp(bytes.getLong(), bytes.getLong(), bytes.getLong());
        return stamp.run == mark.run() ? stamp : null;
    }

    byte[] encode() {
        return ByteBuffer.allocate(BYTES).putLong(run).putLong(previous).putLong(synced).array();
    }
}
