package io.flaredb.etcd.apply;

import io.flaredb.bytes.internal.Namespace;
import io.flaredb.etcd.mvcc.ChangePosition;
import io.flaredb.etcd.mvcc.EtcdError;
import io.flaredb.etcd.mvcc.EtcdException;
import io.flaredb.etcd.mvcc.KeySpaceLayout;
import io.flaredb.etcd.mvcc.MvccReader;
import io.flaredb.etcd.mvcc.MvccWriter;
import io.flaredb.etcd.mvcc.ReadBudget;
import io.flaredb.etcd.mvcc.TxnPlan;
import io.flaredb.etcd.mvcc.TxnRunner;
import io.flaredb.etcd.proto.DeleteRangeRequest;
import io.flaredb.etcd.proto.KeySpaceRequest;
import io.flaredb.etcd.proto.KeySpaceResponse;
import io.flaredb.etcd.proto.KeySpaceState;
import io.flaredb.etcd.proto.PutRequest;
import io.flaredb.storage.engine.StorageBatch;
import io.flaredb.storage.meta.RegionVariable;
import org.jspecify.annotations.Nullable;

/**
 * The execution of one command in a key space. A command throws {@link EtcdException} only before
 * its first change.
 */
final class KeySpaceUpdate {
    private final StorageBatch batch;
    private final ApplyLimits limits;
    private final DeleteAllowance deletes;
    private final MvccWriter writer;
    private final KeySpaceState before;
    private final KeySpaceState.Builder state;

    KeySpaceUpdate(
            StorageBatch batch, Namespace namespace, ApplyLimits limits, DeleteAllowance deletes) {
        this.batch = batch;
        this.limits = limits;
        this.deletes = deletes;
        this.writer = new MvccWriter(batch.extensions(), new KeySpaceLayout(namespace));
        this.before = writer.reader().state(batch.versionBase());
        this.state = before.toBuilder();
    }

    MvccReader reader() {
        return writer.reader();
    }

    MvccWriter writer() {
        return writer;
    }

    ApplyLimits limits() {
        return limits;
    }

    DeleteAllowance deletes() {
        return deletes;
    }

    /** Returns the counters, which the command may change. */
    KeySpaceState.Builder state() {
        return state;
    }

    long regionTimeMillis() {
        return batch.variable(RegionVariable.REGION_TIME);
    }

    /** Stores the counters if they have changed. */
    void saveState() {
        KeySpaceState after = state.build();
        if (!after.equals(before)) {
            writer.putState(after);
        }
    }

    /** Executes a put, a deletion or a transaction. Returns null if the response is too large. */
    @Nullable KeySpaceResponse write(KeySpaceRequest request, ReadBudget budget) {
        long revision = state.getRevision();
        TxnPlan plan = TxnPlan.of(request, reader(), revision);
        if (request.hasPut()) { // etcd checks the lease first only outside a transaction
            checkLease(request.getPut());
        }
        plan.forEachOperation(operation -> {
            checkKeyExists(operation.getRequestPut());
            checkLease(operation.getRequestPut());
        });
        plan.checkRevisions(state.getCompactRevision(), revision);
        reserveDeletes(plan);

        TxnRunner runner = new TxnRunner(reader(), writer, revision, budget);
        KeySpaceResponse response = runner.run(request, plan);
        state.setRevision(runner.revision());
        return response;
    }

    private void checkLease(PutRequest put) {
        if (put.getLease() != 0 && reader().liveLease(put.getLease()) == null) {
            throw EtcdError.LEASE_NOT_FOUND.exception();
        }
    }

    private void checkKeyExists(PutRequest put) {
        if ((put.getIgnoreValue() || put.getIgnoreLease())
                && reader().get(put.getKey(), ChangePosition.after(state.getRevision())) == null) {
            throw EtcdError.KEY_NOT_FOUND.exception();
        }
    }

    private void reserveDeletes(TxnPlan plan) {
        long[] sizeBytes = {0};
        plan.forEachOperation(operation -> {
            DeleteRangeRequest delete = operation.getRequestDeleteRange();
            if (!delete.getRangeEnd().isEmpty()) {
                reader().scan(
                                delete.getKey(),
                                delete.getRangeEnd(),
                                ChangePosition.after(state.getRevision()),
                                ReadBudget.unlimited(),
                                each -> {
                                    sizeBytes[0] += DeleteAllowance.sizeOf(each.key());
                                    return sizeBytes[0] <= deletes.totalBytes();
                                });
            }
        });
        if (sizeBytes[0] > deletes.totalBytes()) {
            throw EtcdException.limitExceeded(
                    "the request deletes too many keys; the maximum is %d bytes of keys, counting %d more for each; delete smaller ranges"
                            .formatted(deletes.totalBytes(), DeleteAllowance.KEY_OVERHEAD_BYTES));
        }
        if (sizeBytes[0] > Math.max(0, deletes.remainingBytes())) {
            throw EtcdError.TOO_MANY_REQUESTS.exception();
        }
        deletes.use(sizeBytes[0]);
    }
}
