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
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * The execution of one command in a key space. A command throws {@link EtcdException} only before
 * its first change.
 */
final class KeySpaceUpdate {
    private final StorageBatch batch;
    private final ApplyLimits limits;
    private final EntryAllowance allowance;
    private final MvccWriter writer;
    private final KeySpaceState before;
    private final KeySpaceState.Builder state;

    KeySpaceUpdate(
            StorageBatch batch, Namespace namespace, ApplyLimits limits, EntryAllowance allowance) {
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

    MvccWriter writer() {
        return writer;
    }

    ApplyLimits limits() {
        return limits;
    }

    EntryAllowance allowance() {
        return allowance;
    }

    /** Returns the counters, which the command may change. */
    KeySpaceState.Builder state() {
        return state;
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
        TxnPlan plan = allowance.scan(scans -> TxnPlan.of(request, reader(), revision, scans));
        if (request.hasPut()) { // etcd checks the lease first only outside a transaction
            checkLease(request.getPut());
        }
        plan.forEachOperation(operation -> {
            checkKeyExists(operation.getRequestPut());
            checkLease(operation.getRequestPut());
        });
        plan.checkRevisions(state.getCompactRevision(), revision);
        allowance.reserve(allowance.scan(scans -> memoryOf(plan, scans)));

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

    /** Stops counting beyond the limit of an entry. */
    private long memoryOf(TxnPlan plan, ReadBudget scans) {
        ChangePosition before = ChangePosition.after(state.getRevision());
        long[] sizeBytes = {0};
        plan.forEachOperation(operation -> {
            PutRequest put = operation.getRequestPut();
            if (put.getIgnoreValue()) {
                sizeBytes[0] +=
                        EntryAllowance.costOfKeeping(
                                Objects.requireNonNull(reader().get(put.getKey(), before)));
            }
            DeleteRangeRequest delete = operation.getRequestDeleteRange();
            if (!delete.getRangeEnd().isEmpty()) {
                reader().scan(
                                delete.getKey(),
                                delete.getRangeEnd(),
                                before,
                                scans,
                                each -> {
                                    sizeBytes[0] += EntryAllowance.costOfDeleting(each.key());
                                    return sizeBytes[0] <= limits.entryBytes();
                                });
            }
        });
        return sizeBytes[0];
    }
}
