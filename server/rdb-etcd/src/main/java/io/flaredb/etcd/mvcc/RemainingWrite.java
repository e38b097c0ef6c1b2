package io.flaredb.etcd.mvcc;

import com.google.common.collect.Maps;
import com.google.common.collect.Range;
import com.google.common.collect.RangeSet;
import com.google.common.collect.TreeRangeSet;
import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.etcd.proto.KeyChange;
import io.flaredb.etcd.proto.PendingWrite;
import io.flaredb.etcd.proto.PutRequest;
import io.flaredb.etcd.proto.RequestOp;
import io.flaredb.rpc.bytes.ByteStrings;
import java.util.ArrayDeque;
import java.util.Comparator;
import java.util.Deque;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.TreeMap;
import java.util.function.BiPredicate;
import org.jspecify.annotations.Nullable;

/**
 * Computes the heads that the remaining steps of a {@link PendingRevision} will store. The first
 * step has evaluated the comparisons, and no other write can change the remaining keys, so the
 * stored records determine the result. Its memory does not depend on the number of deleted keys.
 */
final class RemainingWrite {
    private final MvccReader stored;
    private final long lease;

    /** All computed heads have this position, which no stored change has. */
    private final ChangePosition position;

    private final RangeSet<Bytes> deleted = TreeRangeSet.create();

    /** The puts that no deletion follows. */
    private final NavigableMap<Bytes, PutRequest> puts = new TreeMap<>();

    /**
     * @param stored reads one point in time, regardless of the pending write
     */
    RemainingWrite(MvccReader stored, long revision) {
        PendingWrite write = stored.pendingWrite();
        this.stored = stored;
        this.lease = write.getLease();
        this.position = new ChangePosition(revision, write.getOrdinal());
        for (RequestOp operation : write.getOperationsList()) {
            if (operation.hasRequestPut()) {
                puts.put(
                        ByteStrings.toBytes(operation.getRequestPut().getKey()),
                        operation.getRequestPut());
            } else {
                var deletion = operation.getRequestDeleteRange();
                Range<Bytes> keys =
                        KeySpaceLayout.intervalOf(
                                KeySpaceLayout.rangeOf(deletion.getKey(), deletion.getRangeEnd()));
                Maps.subMap(puts, keys).clear();
                deleted.add(keys);
            }
        }
    }

    boolean isComputed(KeyChange change) {
        return ChangePosition.of(change).equals(position);
    }

    /** Returns the head of a key after the write, given its stored head. */
    @Nullable KeyChange headOf(ByteString key, @Nullable KeyChange storedHead) {
        Bytes name = ByteStrings.toBytes(key);
        KeyChange head = storedHead;
        if (head != null
                && head.getVersion() != 0
                && (deleted.contains(name) || (lease != 0 && head.getLease() == lease))) {
            head = atPosition(KeyChange.newBuilder());
        }
        PutRequest put = puts.get(name);
        if (put == null) {
            return head;
        }
        KeyChange previous = Objects.requireNonNullElse(head, KeyChange.getDefaultInstance());
        return atPosition(
                MvccWriter.newVersion(position, head)
                        .setLease(put.getIgnoreLease() ? previous.getLease() : put.getLease())
                        .setValueSize(
                                put.getIgnoreValue()
                                        ? previous.getValueSize()
                                        : put.getValue().size()));
    }

    private KeyChange atPosition(KeyChange.Builder change) {
        return change.setRevision(position.revision()).setOrdinal(position.ordinal()).build();
    }

    /** Returns the value of a remaining put. */
    ByteString valueOf(ByteString key) {
        PutRequest put = Objects.requireNonNull(puts.get(ByteStrings.toBytes(key)));
        return put.getIgnoreValue()
                ? stored.value(new KeyVersion(key, Objects.requireNonNull(stored.head(key))))
                : put.getValue();
    }

    /** Visits the heads after the write, until the visitor returns false. */
    void scanHeads(KeyRange keys, boolean isBackward, BiPredicate<ByteString, KeyChange> visitor) {
        Comparator<ByteString> ascending = ByteString.unsignedLexicographicalComparator();
        Comparator<ByteString> order = isBackward ? ascending.reversed() : ascending;
        var inRange = Maps.subMap(puts, KeySpaceLayout.intervalOf(keys));
        Deque<PutRequest> unvisited =
                new ArrayDeque<>((isBackward ? inRange.reversed() : inRange).values());
        boolean[] isWanted = {true};
        BiPredicate<ByteString, @Nullable KeyChange> visit =
                (key, storedHead) -> {
                    KeyChange head = Objects.requireNonNull(headOf(key, storedHead));
                    isWanted[0] = isWanted[0] && visitor.test(key, head);
                    return isWanted[0];
                };
        stored.scanHeads(
                keys,
                isBackward,
                (key, head) -> {
                    while (!unvisited.isEmpty()
                            && order.compare(unvisited.element().getKey(), key) <= 0) {
                        ByteString putKey = unvisited.remove().getKey();
                        if (!putKey.equals(key) && !visit.test(putKey, null)) {
                            return false;
                        }
                    }
                    return visit.test(key, head);
                });
        var _ = unvisited.stream().allMatch(put -> visit.test(put.getKey(), null));
    }
}
