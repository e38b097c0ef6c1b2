package io.flaredb.etcd.apply;

import com.google.common.collect.Comparators;
import com.google.common.collect.Range;
import com.google.common.collect.RangeSet;
import com.google.common.collect.TreeRangeSet;
import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.etcd.mvcc.ChangePosition;
import io.flaredb.etcd.mvcc.KeySpaceLayout;
import io.flaredb.etcd.mvcc.KeyVersion;
import io.flaredb.etcd.mvcc.MvccReader;
import io.flaredb.etcd.mvcc.TxnPlan;
import io.flaredb.etcd.mvcc.TxnRunner;
import io.flaredb.etcd.proto.DeleteRangeRequest;
import io.flaredb.etcd.proto.KeySpaceState;
import io.flaredb.etcd.proto.PendingWrite;
import io.flaredb.etcd.proto.RequestOp;
import io.flaredb.kv.transaction.BlockedException;
import io.flaredb.rpc.ByteStrings;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Executes an expensive write, or the deletion of a large lease, in as many log entries as its
 * changes need. The expiry scheduler proposes the later ones. All changes belong to the next
 * revision, which only the last step publishes, so the write is atomic. Until then, reads and lease
 * renewals continue, and other changes of keys wait.
 */
final class SteppedWrite {
    // The pause outlasts the backoff of the blocked writes.
    private static final long MIN_PAUSE_MILLIS = 300;
    private static final long MAX_PAUSE_MILLIS = 2_000;

    private final KeySpaceUpdate update;
    private final KeySpaceState.Builder state;
    private long costBytes;

    SteppedWrite(KeySpaceUpdate update) {
        this.update = update;
        this.state = update.state();
    }

    /** Throws {@link BlockedException} if a write must be proposed again later. */
    void checkMayStart(boolean isExpensive) {
        if (MvccReader.hasPendingWrite(state)
                || (isExpensive && update.regionTimeMillis() < state.getWritePauseEndMs())) {
            throw new BlockedException();
        }
    }

    /** Executes the first step of a checked plan, which may also be the last. */
    void start(TxnPlan plan) {
        PendingWrite rest = step(writesOf(plan));
        if (rest != null) {
            schedule(rest);
        }
    }

    /** Leaves a write to later log entries. */
    void schedule(PendingWrite rest) {
        update.writer().putPendingWrite(rest);
        // This is also the deadline of each step, so the steps follow each other at once.
        state.setWriteStartMs(Math.max(1, update.regionTimeMillis() - 1));
    }

    /** Executes the next step of the pending write. */
    void resume() {
        PendingWrite write = update.reader().pendingWrite();
        PendingWrite rest =
                write.getLease() == 0
                        ? step(write)
                        : new LeaseDeletion(update, write, update.limits().stepBytes()).execute();
        if (rest != null) {
            update.writer().putPendingWrite(rest);
        } else {
            update.writer().deletePendingWrite();
            long now = update.regionTimeMillis();
            long pauseMillis =
                    Math.clamp(now - state.getWriteStartMs(), MIN_PAUSE_MILLIS, MAX_PAUSE_MILLIS);
            state.clearWriteStartMs().setWritePauseEndMs(now + pauseMillis);
        }
    }

    /** Removes the overlap of deletions, so that a write scans each key at most once. */
    private static PendingWrite writesOf(TxnPlan plan) {
        PendingWrite.Builder write = PendingWrite.newBuilder();
        RangeSet<Bytes> deleted = TreeRangeSet.create();
        plan.forEachOperation(operation -> {
            if (operation.hasRequestPut()) {
                write.addOperations(operation);
                deleted.remove(rangeOf(operation.getRequestPut().getKey(), ByteString.EMPTY));
            } else if (operation.hasRequestDeleteRange()) {
                DeleteRangeRequest deletion = operation.getRequestDeleteRange();
                Range<Bytes> keys = rangeOf(deletion.getKey(), deletion.getRangeEnd());
                for (Range<Bytes> part : deleted.complement().subRangeSet(keys).asRanges()) {
                    write.addOperations(
                            deletionOf(
                                    ByteStrings.toProto(part.lowerEndpoint()),
                                    part.hasUpperBound()
                                            ? ByteStrings.toProto(part.upperEndpoint())
                                            : KeySpaceLayout.ZERO_BYTE));
                }
                deleted.add(keys);
            }
        });
        return write.build();
    }

    private static Range<Bytes> rangeOf(ByteString key, ByteString rangeEnd) {
        KeyRange keys = KeySpaceLayout.rangeOf(key, rangeEnd);
        Bytes start = keys.startInclusive();
        return keys.endExclusive().isEmpty()
                ? Range.atLeast(start)
                : Range.closedOpen(start, Comparators.max(start, keys.endExclusive()));
    }

    private static RequestOp deletionOf(ByteString key, ByteString rangeEnd) {
        return RequestOp.newBuilder()
                .setRequestDeleteRange(
                        DeleteRangeRequest.newBuilder().setKey(key).setRangeEnd(rangeEnd))
                .build();
    }

    /** Returns the rest of the write, or null if it has ended. */
    private @Nullable PendingWrite step(PendingWrite write) {
        MvccReader reader = update.reader().metered(bytes -> costBytes += bytes);
        Deque<RequestOp> operations = new ArrayDeque<>(write.getOperationsList());
        var position = new ChangePosition(state.getRevision() + 1, write.getOrdinal());
        while (!operations.isEmpty() && hasCapacity()) {
            RequestOp next = operations.remove();
            if (next.hasRequestPut()) {
                KeyVersion previous = reader.get(next.getRequestPut().getKey(), position);
                costBytes += TxnRunner.costOfKeeping(next.getRequestPut(), previous);
                update.writer().put(position, next.getRequestPut(), previous);
                position = position.next();
            } else {
                for (KeyVersion each :
                        nextKeys(reader, next.getRequestDeleteRange(), operations::addFirst)) {
                    update.writer().delete(position, each);
                    position = position.next();
                }
            }
        }
        update.allowance().use(costBytes);

        if (operations.isEmpty()) {
            update.publish(position);
            return null;
        }
        return PendingWrite.newBuilder()
                .addAllOperations(operations)
                .setOrdinal(position.ordinal())
                .build();
    }

    /** Returns the keys that this step deletes, and passes on the deletion of any later ones. */
    private List<KeyVersion> nextKeys(
            MvccReader reader, DeleteRangeRequest deletion, Consumer<RequestOp> rest) {
        List<KeyVersion> keys = new ArrayList<>();
        reader.scanHeads(
                KeySpaceLayout.rangeOf(deletion.getKey(), deletion.getRangeEnd()),
                (key, head) -> {
                    if (head.getVersion() != 0) {
                        keys.add(new KeyVersion(key, head));
                        costBytes += TxnRunner.costOfDeleting(key);
                    }
                    if (!hasCapacity()) {
                        rest.accept(
                                deletionOf(
                                        key.concat(KeySpaceLayout.ZERO_BYTE),
                                        deletion.getRangeEnd()));
                    }
                    return hasCapacity();
                });
        return keys;
    }

    private boolean hasCapacity() {
        return costBytes < update.limits().stepBytes();
    }
}
