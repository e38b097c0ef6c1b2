package io.flaredb.storage.meta;

import io.flaredb.bytes.Bytes;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.RegionId;
import java.nio.ByteBuffer;

/**
 * A key in the {@code raft_state} column family.
 *
 * <pre>
 *  0           8      9
 * +-----------+------+
 * | region id | kind |     region id 0: the store itself
 * | u64 BE    | u8   |
 * +-----------+------+
 *
 * kind                 value
 * 1 format             [format version u32 BE]; region 0 only; its presence shows that the creation
 *                      of the store was completed
 * 2 identity           [role u8][uuid 16 bytes][cluster id u64 BE][store id u64 BE]; region 0 only
 * 3 descriptor         opaque; never region 0
 * 4 applied index      [u64 BE]; absent: 0
 * 5 version floor      [u64 BE]; absent: 0
 * 7 Raft log created   empty; region 0 only; absent: the directory has no Raft log
 * 8 tombstone          empty: this store has destroyed a replica of the region
 * 9 snapshot           opaque: the metadata of the snapshot at the last log compaction
 * 10 installing        empty: a snapshot install is in progress; [u8 1]: the replica is being
 *                      destroyed; absent: neither
 * 11 highest version   [u64 BE]; absent: 0
 * 12 version base      [u64 BE]; absent: 0
 * 13 region time       [u64 BE], in milliseconds; absent: 0
 * 14 lease sequence    [u64 BE]; absent: 0
 * 15 watched           [u64 BE]; absent: 0
 * 16 bounds            see RegionBounds; absent: those in the descriptor
 * 20 cut timestamp     [u64 BE]; absent: 0
 * 21 restore attempt   [u64 BE]; absent: 0
 * 22 restore phase     [u64 BE]; absent: 0
 * 23 restored backup   [u64 BE]; absent: 0
 * 24 merge phase       [u64 BE]; absent: 0
 * 25 to 27             the merge source: its ID, version and conf_version; [u64 BE]; absent: 0
 * 28 history offset    [u64 BE]; absent: 0
 * 29 deadline offsets  see DeadlineOffsets; absent: none
 * 30 unchecked copy    [u64 BE]; absent: 0
 * 31 wall offset       [i64 BE], in milliseconds; absent: unknown
 * </pre>
 *
 * <p>The apply state of a replicated region (kinds 4, 5 and 11 and above) is written without the
 * WAL, like the data that it describes, and reaches disk in the same atomic flush. All other keys
 * are written to the WAL and synced. They can share a column family because no key is written both
 * ways while its region is replicated, so WAL replay never changes the apply state.
 */
public record StateKey(RegionId region, Kind kind) {
    private static final int SIZE_BYTES = Long.BYTES + 1;

    public static final StateKey FORMAT = new StateKey(RegionId.STORE, Kind.FORMAT);
    public static final StateKey IDENTITY = new StateKey(RegionId.STORE, Kind.IDENTITY);
    public static final StateKey RAFT_LOG_CREATED =
            new StateKey(RegionId.STORE, Kind.RAFT_LOG_CREATED);

    public enum Kind {
        FORMAT(1),
        IDENTITY(2),
        DESCRIPTOR(3),
        APPLIED_INDEX(4),
        VERSION_FLOOR(5),
        RAFT_LOG_CREATED(7),
        TOMBSTONE(8),
        SNAPSHOT(9),
        INSTALLING(10),
        HIGHEST_VERSION(11),
        VERSION_BASE(12),
        REGION_TIME(13),
        LEASE_SEQUENCE(14),
        WATCHED(15),
        BOUNDS(16),
        /** See {@link RegionVariable#CUT_TIMESTAMP}. */
        CUT_TIMESTAMP(20),
        RESTORE_ATTEMPT(21),
        RESTORE_PHASE(22),
        RESTORE_BACKUP(23),
        MERGE_PHASE(24),
        MERGE_SOURCE(25),
        MERGE_SOURCE_VERSION(26),
        MERGE_SOURCE_CONF_VERSION(27),
        HISTORY_OFFSET(28),
        DEADLINE_OFFSETS(29),
        UNCHECKED_COPY(30),
        WALL_OFFSET(31);

        private final int code;

        Kind(int code) {
            this.code = code;
        }

        int code() {
            return code;
        }
    }

    public byte[] encode() {
        return ByteBuffer.allocate(SIZE_BYTES)
                .putLong(region.value())
                .put((byte) kind.code)
                .array();
    }

    /**
     * Decodes a key.
     *
     * @throws DataCorruptionException if {@code stored} is not a valid key
     */
    public static StateKey decode(byte[] stored) {
        if (stored.length == SIZE_BYTES) {
            for (Kind kind : Kind.values()) {
                if (kind.code == stored[SIZE_BYTES - 1]) {
                    return new StateKey(new RegionId(ByteBuffer.wrap(stored).getLong()), kind);
                }
            }
        }
        throw new DataCorruptionException(
                "column family raft_state has a key of unknown kind: " + Bytes.wrap(stored));
    }
}
