package io.flaredb.etcd.auth;

import com.google.common.collect.Range;
import com.google.common.collect.RangeSet;
import com.google.common.collect.TreeRangeSet;
import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.etcd.mvcc.KeySpaceLayout;
import io.flaredb.etcd.proto.HistoryRequest.KeySpan;
import io.flaredb.rpc.auth.KeyAccess;
import java.util.List;

/**
 * What a key space's policy allows a caller. Immutable.
 *
 * @param name empty unless the caller is a user of the key space
 * @param readable one set per role. Merging them for each user would multiply the policy's size.
 */
public record KeySpaceUser(
        String name,
        boolean isAdmin,
        List<RangeSet<Bytes>> readable,
        List<RangeSet<Bytes>> writable) {
    private static final List<RangeSet<Bytes>> ALL_KEYS =
            List.of(TreeRangeSet.create(List.of(Range.all())));

    public static final KeySpaceUser ADMIN = new KeySpaceUser("", true, ALL_KEYS, ALL_KEYS);

    /** The store's request path checks the keys of such a user. */
    public static final KeySpaceUser CLUSTER_USER = new KeySpaceUser("", false, ALL_KEYS, ALL_KEYS);

    public boolean allows(KeyAccess access, KeyRange keys) {
        Range<Bytes> range = KeySpaceLayout.intervalOf(keys);
        return (access == KeyAccess.WRITE || covers(readable, range))
                && (access == KeyAccess.READ || covers(writable, range));
    }

    private static boolean covers(List<RangeSet<Bytes>> roles, Range<Bytes> range) {
        return roles.stream().anyMatch(role -> role.encloses(range))
                || uncovered(roles, range).isEmpty();
    }

    private static RangeSet<Bytes> uncovered(List<RangeSet<Bytes>> roles, Range<Bytes> range) {
        RangeSet<Bytes> rest = TreeRangeSet.create(List.of(range));
        roles.forEach(role -> rest.removeAll(role.subRangeSet(range)));
        return rest;
    }

    /** Returns the ranges without the read permission, or else without the write permission. */
    public List<KeySpan> forbiddenSpans(KeyAccess access) {
        return uncovered(
                        access == KeyAccess.READ ? readable : writable,
                        Range.atLeast(Bytes.EMPTY.next()))
                .asRanges()
                .stream()
                .map(KeySpaceUser::spanOf)
                .toList();
    }

    private static KeySpan spanOf(Range<Bytes> range) {
        Bytes end = range.hasUpperBound() ? range.upperEndpoint() : Bytes.EMPTY;
        return KeySpan.newBuilder()
                .setStart(ByteString.copyFrom(range.lowerEndpoint().unsafeArray()))
                .setEnd(ByteString.copyFrom(end.unsafeArray()))
                .build();
    }
}
