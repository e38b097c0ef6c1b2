package io.flaredb.etcd.apply;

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
import io.flaredb.etcd.mvcc.PendingRevision;
import io.flaredb.etcd.mvcc.TxnPlan;
import io.flaredb.etcd.mvcc.TxnRunner;
import io.flaredb.etcd.proto.DeleteRangeRequest;
import io.flaredb.etcd.proto.KeySpaceState;
import io.flaredb.etcd.proto.PendingWrite;
import io.flaredb.etcd.proto.RequestOp;
import io.flaredb.kv.transaction.BlockedException;
import io.flaredb.rpc.bytes.ByteStrings;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.storage.mutation.KeyRangeSet;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Executes an expensive write, or the deletion of a large lease, in as many log entries as its
 * changes need. The expiry scheduler proposes the later ones. All changes belong to one {@link
 * PendingRevision}, which makes the write atomic. Other expensive writes and the ends of leases
 * wait meanwhile.
 */
final class SteppedWrite {

    /** Keeps the state small, because every write stores it. */
    private static final int MAX_BOUND_BYTES = 256;

    private final KeySpaceUpdate update;
    private final KeySpaceState.Builder state;
    private long costBytes;

    SteppedWrite(KeySpaceUpdate update) {
        this.update = update;
        this.state = update.state;
    }

    /** Throws {@link BlockedException} if a write must be proposed again later. */
    void checkMayStart(boolean isExpensive) {
        if (isExpensive ? MvccReader.hasPendingWrite(state) : PendingRevision.isUndecided(state)) {
            throw new BlockedException(RejectionReason.LARGE_WRITE);
        }
    }

    /** Executes the first step of a checked plan, which may also be the last. */
    void start(TxnPlan plan) {
        long revision = state.getRevision() + 1;
        PendingWrite rest = step(writesOf(plan), revision);
        if (rest != null) {
            schedule(rest, revision);
        }
    }

    /** Deletes the keys of an ended lease in the next revision, which later log entries store. */
    void start(PendingWrite leaseDeletion) {
        state.setRevision(state.getRevision() + 1).setWriteLease(leaseDeletion.getLease());
        schedule(leaseDeletion, state.getRevision());
    }

    private void schedule(PendingWrite rest, long revision) {
        // The start is also the deadline of each step, so the steps follow each other at once.
        state.setWriteRevision(revision)
                .setWriteStartMs(Math.max(1, update.regionTimeMillis() - 1));
        store(rest);
    }

    private void store(PendingWrite rest) {
        update.writer.putPendingWrite(rest);
        rest.getOperationsList().stream()
                .map(SteppedWrite::rangeOf)
                .reduce(Range::span)
                .ifPresent(this::lock);
    }

    private void lock(Range<Bytes> keys) {
        Bytes end = keys.hasUpperBound() ? keys.upperEndpoint() : Bytes.EMPTY;
        KeyRange locked =
                KeyRangeSet.widen(new KeyRange(keys.lowerEndpoint(), end), MAX_BOUND_BYTES);
        state.setWriteStartKey(ByteStrings.toProto(locked.startInclusive()))
                .setWriteEndKey(ByteStrings.toProto(locked.endExclusive()));
    }

    /** Executes the next step of the pending write. */
    void resume() {
        PendingWrite write = update.reader().pendingWrite();
        long revision = state.getWriteRevision();
        PendingWrite rest =
                write.getLease() == 0
                        ? step(write, revision)
                        : new LeaseDeletion(update, write, update.limits.stepBytes())
                                .execute(revision);
        if (rest == null) {
            finish();
        } else {
            store(rest);
        }
    }

    private void finish() {
        update.writer.deletePendingWrite();
        new HistorySweeper(update).restartDelayFor(state.getWriteRevision());
        Format16Commands.afterPendingWrite(update);
        state.clearWriteStartMs()
                .clearWriteRevision()
                .clearWriteStartKey()
                .clearWriteEndKey()
                .clearWriteLease();
    }

    /** Removes the overlap of deletions, so that a write scans each key at most once. */
    private static PendingWrite writesOf(TxnPlan plan) {
        PendingWrite.Builder write = PendingWrite.newBuilder();
        RangeSet<Bytes> deleted = TreeRangeSet.create();
        plan.forEachOperation(operation -> {
            if (operation.hasRequestPut()) {
                write.addOperations(operation);
                deleted.remove(rangeOf(operation));
            } else if (operation.hasRequestDeleteRange()) {
                Range<Bytes> keys = rangeOf(operation);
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

    private static Range<Bytes> rangeOf(RequestOp write) {
        DeleteRangeRequest deletion = write.getRequestDeleteRange();
        return KeySpaceLayout.intervalOf(
                write.hasRequestPut()
                        ? KeySpaceLayout.rangeOf(write.getRequestPut().getKey(), ByteString.EMPTY)
                        : KeySpaceLayout.rangeOf(deletion.getKey(), deletion.getRangeEnd()));
    }

    private static RequestOp deletionOf(ByteString key, ByteString rangeEnd) {
        return RequestOp.newBuilder()
                .setRequestDeleteRange(
                        DeleteRangeRequest.newBuilder().setKey(key).setRangeEnd(rangeEnd))
                .build();
    }

    /** Returns the rest of the write, or null if it has ended. */
    private @Nullable PendingWrite step(PendingWrite write, long revision) {
        MvccReader reader = update.reader().metered(bytes -> costBytes += bytes);
        Deque<RequestOp> operations = new ArrayDeque<>(write.getOperationsList());
        var position = new ChangePosition(revision, write.getOrdinal());
        while (!operations.isEmpty() && hasCapacity()) {
            RequestOp next = operations.remove();
            if (next.hasRequestPut()) {
                KeyVersion previous = reader.get(next.getRequestPut().getKey(), position);
                costBytes += TxnRunner.costOfKeeping(next.getRequestPut(), previous);
                update.writer.put(position, next.getRequestPut(), previous);
                position = position.next();
            } else {
                for (KeyVersion each :
                        nextKeys(reader, next.getRequestDeleteRange(), operations::addFirst)) {
                    update.writer.delete(position, each);
                    position = position.next();
                }
            }
        }
        update.allowance.use(costBytes);

        update.publish(position);
        if (operations.isEmpty()) {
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
                false,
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
        return costBytes < update.limits.stepBytes();
    }
}
