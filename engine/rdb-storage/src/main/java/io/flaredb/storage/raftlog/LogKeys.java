package io.flaredb.storage.raftlog;

import io.flaredb.storage.RegionId;
import java.nio.ByteBuffer;
import java.util.Arrays;

/**
 * Encodes the keys of the Raft log's RocksDB instance. All integers are unsigned and big-endian.
 *
 * <pre>
 * column family  key                          value
 * raft_log       [region id u64][index u64]   the entry's payload
 * raft_state     [region id u64][u8 1]        hard state: [term u64][vote UTF-8]; absent: none
 * raft_state     [region id u64][u8 2]        first index: [u64]; absent: 1
 * raft_state     [region id u64][u8 3]        indexes of configuration entries: [u64]...
 * raft_state     [region id u64][u8 4]        commit position: [index, term, stored index: u64]
 * default        unused; RocksDB requires it
 * </pre>
 *
 * <p>The last index is not stored. It is the region's greatest key in {@code raft_log}, so a
 * typical append writes nothing but its entries.
 */
final class LogKeys {
    /** The length of the region ID that every key starts with. */
    static final int PREFIX_BYTES = Long.BYTES;

    static final int ENTRY_KEY_BYTES = PREFIX_BYTES + Long.BYTES;

    private LogKeys() {}

    static byte[] entry(RegionId region, long index) {
        return ByteBuffer.allocate(ENTRY_KEY_BYTES).putLong(region.value()).putLong(index).array();
    }

    /** Returns a key that sorts after all entries of the region and before the next region. */
    static byte[] afterEntries(RegionId region) {
        return Arrays.copyOf(entry(region, -1L), ENTRY_KEY_BYTES + 1);
    }

    static long index(byte[] entryKey) {
        return ByteBuffer.wrap(entryKey).getLong(PREFIX_BYTES);
    }

    static byte[] hardState(RegionId region) {
        return state(region, 1);
    }

    static byte[] firstIndex(RegionId region) {
        return state(region, 2);
    }

    static byte[] configurations(RegionId region) {
        return state(region, 3);
    }

    static byte[] commitPosition(RegionId region) {
        return state(region, 4);
    }

    private static byte[] state(RegionId region, int kind) {
        return ByteBuffer.allocate(PREFIX_BYTES + 1)
                .putLong(region.value())
                .put((byte) kind)
                .array();
    }
}
