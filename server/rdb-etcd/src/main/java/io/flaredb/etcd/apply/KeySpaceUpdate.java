package io.flaredb.etcd.apply;

import io.flaredb.bytes.internal.Namespace;
import io.flaredb.etcd.mvcc.ChangePosition;
import io.flaredb.etcd.mvcc.EtcdError;
import io.flaredb.etcd.mvcc.KeySpaceLayout;
import io.flaredb.etcd.mvcc.MvccReader;
import io.flaredb.etcd.mvcc.MvccWriter;
import io.flaredb.etcd.mvcc.PendingRevision;
import io.flaredb.etcd.mvcc.TxnPlan;
import io.flaredb.etcd.mvcc.TxnRunner;
import io.flaredb.etcd.proto.KeySpaceRequest;
import io.flaredb.etcd.proto.KeySpaceResponse;
import io.flaredb.etcd.proto.KeySpaceState;
import io.flaredb.etcd.proto.PutRequest;
import io.flaredb.storage.engine.ExtensionBatch;
import io.flaredb.storage.engine.StorageBatch;
import io.flaredb.storage.meta.RegionVariable;
import java.util.function.LongConsumer;
import org.jspecify.annotations.Nullable;

/** The execution of one command in a key space. A command that throws has no effect. */
final class KeySpaceUpdate {
    private final StorageBatch batch;
    final ApplyLimits limits;
    final EntryAllowance allowance;
    final MvccWriter writer;
    final boolean isFromFormat16;
    private final KeySpaceState before;

    /** The counters, which the command may change. */
    final KeySpaceState.Builder state;

    KeySpaceUpdate(
            StorageBatch batch,
            Namespace namespace,
            ApplyLimits limits,
            EntryAllowance allowance,
            boolean isFromFormat16) {
        this.isFromFormat16 = isFromFormat16;
        this.batch = batch;
        this.limits = limits;
        this.allowance = allowance;
        this.writer = new MvccWriter(batch.extensions(), new KeySpaceLayout(namespace));
        this.before = writer.reader().state(batch.versionBase());
        this.state = before.toBuilder();
    }

    MvccReader reader() {
        return writer.reader();
    }

    long regionTimeMillis() {
        return batch.variable(RegionVariable.REGION_TIME);
    }

    /** Counts a new lease, or with -1 a deleted one. */
    void countLease(String owner, int change) {
        state.setLeaseCount(state.getLeaseCount() + change);
        if (!owner.isEmpty()) {
            writer.putLeaseCount(owner, reader().leaseCount(owner) + change);
        }
    }

    /** Advances the key space to the revision of a position, if that revision has a change. */
    void publish(ChangePosition end) {
        if (end.ordinal() > 0 && end.revision() > state.getRevision()) {
            state.setRevision(end.revision());
        }
    }

    /** Stores the counters if they have changed. */
    void saveState() {
        KeySpaceState after = state.build();
        if (!after.equals(before)) {
            writer.putState(after);
        }
    }

    /**
     * Executes a put, a deletion or a transaction. Returns null if the response is left to a
     * replay.
     *
     * @param responseReads is charged for the reads that only the response needs
     */
    @Nullable KeySpaceResponse write(KeySpaceRequest request, LongConsumer responseReads) {
        SteppedWrite steps = new SteppedWrite(this);
        steps.checkMayStart(request.getIsExpensive());
        Format16Commands.checkPause(request, this);
        LongConsumer costBytes =
                request.getIsExpensive()
                        ? allowance.forExpensiveWrite()
                        : allowance.forOrdinaryWrite(request.getSerializedSize());
        long revision = state.getRevision();
        ExtensionBatch changes = batch.extensions().newChild();
        var tentative = new MvccWriter(changes, reader().layout(), PendingRevision.of(state));
        TxnPlan plan = TxnPlan.of(request, tentative.reader().metered(costBytes), revision);
        if (isFromFormat16) {
            checkInOrderOfFormat16(request, plan, tentative.reader());
        }
        plan.forEachOperation(operation -> {
            checkLease(operation.getRequestPut());
            checkKeyExists(operation.getRequestPut(), tentative.reader());
            TxnPlan.checkRevisionOf(operation, state.getCompactRevision(), revision);
        });
        if (request.getIsExpensive()) {
            steps.start(plan);
            return null;
        }
        TxnRunner runner = TxnRunner.writing(tentative, revision, costBytes, responseReads);
        KeySpaceResponse response = runner.run(request, plan);
        batch.extensions().addAll(changes);
        state.setRevision(runner.revision());
        return response;
    }

    /** Of several errors in a transaction, a retry must receive the one that it had then. */
    private void checkInOrderOfFormat16(KeySpaceRequest request, TxnPlan plan, MvccReader reader) {
        checkLease(request.getPut());
        plan.forEachOperation(operation -> {
            checkKeyExists(operation.getRequestPut(), reader);
            checkLease(operation.getRequestPut());
        });
    }

    private void checkLease(PutRequest put) {
        if (put.getLease() != 0 && reader().liveLease(put.getLease()) == null) {
            throw EtcdError.LEASE_NOT_FOUND.exception();
        }
    }

    private void checkKeyExists(PutRequest put, MvccReader reader) {
        if ((put.getIgnoreValue() || put.getIgnoreLease())
                && reader.get(put.getKey(), ChangePosition.after(state.getRevision())) == null) {
            throw EtcdError.KEY_NOT_FOUND.exception();
        }
    }
}
