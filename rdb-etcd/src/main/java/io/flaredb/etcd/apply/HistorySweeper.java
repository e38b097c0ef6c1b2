package io.flaredb.etcd.apply;

import io.flaredb.etcd.mvcc.ChangePosition;
import io.flaredb.etcd.mvcc.TxnPlan;
import io.flaredb.etcd.proto.CompactionRequest;
import io.flaredb.etcd.proto.KeyChange;
import io.flaredb.etcd.proto.KeySpaceState;
import java.util.ArrayList;
import java.util.List;
import java.util.function.BooleanSupplier;

/**
 * Executes compactions. A compaction only raises the compact revision. The <i>sweep</i> then
 * deletes the superseded changes in small log entries, which the expiry scheduler proposes.
 */
final class HistorySweeper {
    /** Lets a write that is retried after a leader change still replay its response. */
    private static final long DELAY_MILLIS = 3_000;

    private final KeySpaceUpdate update;
    private final KeySpaceState.Builder state;

    HistorySweeper(KeySpaceUpdate update) {
        this.update = update;
        this.state = update.state();
    }

    void compact(CompactionRequest request) {
        TxnPlan.checkRevision(
                request.getRevision(), state.getCompactRevision() + 1, state.getRevision());
        long deadline = update.regionTimeMillis() + (request.getPhysical() ? 0 : DELAY_MILLIS);
        long pending = state.getSweepDeadlineMs();
        state.setCompactRevision(request.getRevision())
                .setSweepOrdinal(0) // the sweep has kept the changes of the former compact revision
                .setSweepDeadlineMs(pending == 0 ? deadline : Math.min(pending, deadline));
    }

    void step() {
        if (state.getSweepDeadlineMs() == 0) {
            return;
        }
        long compactRevision = state.getCompactRevision();
        ApplyLimits limits = update.limits();
        List<KeyChange> changes = new ArrayList<>();
        long[] sizeBytes = {0};
        BooleanSupplier hasRoom =
                () -> changes.size() < limits.sweepChanges() && sizeBytes[0] < limits.sweepBytes();
        update.reader()
                .scanChanges(
                        new ChangePosition(state.getSweepRevision(), state.getSweepOrdinal()),
                        ChangePosition.after(compactRevision),
                        change -> {
                            changes.add(change);
                            sizeBytes[0] += change.getKey().size() + change.getValueSize();
                            return hasRoom.getAsBoolean();
                        });
        changes.forEach(change -> update.writer().sweep(change, compactRevision));
        boolean isDone = hasRoom.getAsBoolean();
        ChangePosition next =
                isDone
                        ? ChangePosition.startOf(compactRevision)
                        : ChangePosition.of(changes.getLast()).next();
        state.setSweepRevision(next.revision())
                .setSweepOrdinal(next.ordinal())
                .setSweepDeadlineMs(
                        isDone
                                ? 0
                                : Math.min(state.getSweepDeadlineMs(), update.regionTimeMillis()));
    }
}
