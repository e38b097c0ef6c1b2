package io.flaredb.etcd.mvcc;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.KeyRange;
import io.flaredb.etcd.proto.KeyChange;
import io.flaredb.etcd.proto.KeySpaceStateOrBuilder;
import io.flaredb.rpc.bytes.ByteStrings;
import org.jspecify.annotations.Nullable;

/**
 * A revision of which only a part is stored. Later revisions may change other keys meanwhile.
 *
 * @param lockedKeys contains the keys that the revision may still change, unless it ends a lease
 * @param lease the lease whose keys the revision deletes, or 0
 */
public record PendingRevision(long revision, @Nullable KeyRange lockedKeys, long lease) {
    static final PendingRevision NONE = new PendingRevision(Long.MAX_VALUE, null, 0);

    /** Without a pending write, the result follows all revisions and has no effect. */
    public static PendingRevision of(KeySpaceStateOrBuilder state) {
        if (!MvccReader.hasPendingWrite(state)) {
            return NONE;
        }
        var keys = ByteStrings.toRange(state.getWriteStartKey(), state.getWriteEndKey());
        return new PendingRevision(
                state.getWriteRevision(),
                state.getWriteLease() == 0 ? keys : null,
                state.getWriteLease());
    }

    /**
     * Returns whether a pending write has found nothing to change yet. No other write can then get
     * a revision.
     */
    public static boolean isUndecided(KeySpaceStateOrBuilder state) {
        return state.getWriteRevision() > state.getRevision();
    }

    /** Returns the last revision up to which all changes are stored. */
    public static long lastCompleteRevision(KeySpaceStateOrBuilder state) {
        return Math.min(state.getRevision(), of(state).revision - 1);
    }

    public boolean locks(KeyRange keys) {
        return lockedKeys != null && !lockedKeys.intersect(keys).isEmpty();
    }

    boolean startsBefore(ChangePosition position) {
        return ChangePosition.startOf(revision).isBefore(position);
    }

    /** Returns whether the keys at a position may depend on changes that are not stored yet. */
    boolean mayChange(KeyRange keys, ChangePosition position) {
        return startsBefore(position) && locks(keys);
    }

    boolean mayChange(ByteString key, ChangePosition position) {
        return lockedKeys != null
                && mayChange(KeySpaceLayout.rangeOf(key, ByteString.EMPTY), position);
    }

    /** Returns whether a version has ended with the lease, although that may not be stored yet. */
    boolean hasDeleted(KeyChange version, ChangePosition before) {
        return lease != 0 && version.getLease() == lease && before.revision() > revision;
    }
}
