package io.flaredb.etcd.snapshot;

import com.google.protobuf.ByteString;
import java.nio.ByteBuffer;
import java.util.List;

/**
 * The buckets and keys of etcd's database. Numbers are big-endian.
 *
 * <pre>
 * key    [revision i64] '_' [ordinal i64]      KeyValue: a put
 *        [revision i64] '_' [ordinal i64] 't'  KeyValue with only the key: a deletion
 * lease  [ID i64]                              SnapshotLease
 * meta   a name from COMPACTION_KEYS           [revision i64] '_' [0 i64]
 * auth   AUTH_ENABLED                          [0 or 1 u8]
 *        AUTH_REVISION                         [revision u64]
 * authUsers, authRoles  the name               User, Role
 * </pre>
 */
final class BackendSchema {
    static final String CHANGES = "key";
    static final String LEASES = "lease";
    static final String META = "meta";
    static final String AUTH = "auth";
    static final String ROLES = "authRoles";
    static final String USERS = "authUsers";

    static final ByteString AUTH_ENABLED = ByteString.copyFromUtf8("authEnabled");
    static final ByteString AUTH_REVISION = ByteString.copyFromUtf8("authRevision");

    /** etcd's tools expect these, even if they are empty. */
    static final List<String> BUCKETS =
            List.of(
                    CHANGES,
                    LEASES,
                    META,
                    "alarm",
                    AUTH,
                    ROLES,
                    USERS,
                    "cluster",
                    "members",
                    "members_removed");

    /** In key order. */
    static final List<ByteString> COMPACTION_KEYS =
            List.of(
                    ByteString.copyFromUtf8("finishedCompactRev"),
                    ByteString.copyFromUtf8("scheduledCompactRev"));

    private static final int POSITION_BYTES = 2 * Long.BYTES + 1;
    private static final byte SEPARATOR = '_';
    private static final byte TOMBSTONE = 't';

    private BackendSchema() {}

    static ByteString changeKey(long revision, long ordinal, boolean isDeletion) {
        ByteBuffer key =
                ByteBuffer.allocate(POSITION_BYTES + 1)
                        .putLong(revision)
                        .put(SEPARATOR)
                        .putLong(ordinal);
        return ByteString.copyFrom((isDeletion ? key.put(TOMBSTONE) : key).flip());
    }

    static ByteString encode(long number) {
        return ByteString.copyFrom(ByteBuffer.allocate(Long.BYTES).putLong(0, number));
    }

    static ByteString encode(boolean flag) {
        return ByteString.copyFrom(new byte[] {(byte) (flag ? 1 : 0)});
    }

    static boolean isDeletion(ByteString changeKey) {
        return changeKey.size() == POSITION_BYTES + 1
                && changeKey.byteAt(POSITION_BYTES) == TOMBSTONE;
    }

    /** Throws {@link SnapshotFileException} if the key is malformed. */
    static long revisionOf(ByteString changeKey) {
        SnapshotFileException.require(
                (changeKey.size() == POSITION_BYTES || isDeletion(changeKey))
                        && changeKey.byteAt(0) >= 0
                        && changeKey.byteAt(Long.BYTES) == SEPARATOR,
                "it has a malformed revision");
        return changeKey.asReadOnlyByteBuffer().getLong();
    }
}
