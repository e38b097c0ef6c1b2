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
 * deletes the superseded changes in small log entries, which the leader proposes with pauses in
 * between.
 */
final class HistorySweeper {
    /** Lets a write that is retried after a leader change still replay its response. */
    private static final long DELAY_MILLIS = 3_000;

    /** The client waits for the sweep, but the watchers that keep up must read their events. */
    private static final long PHYSICAL_DELAY_MILLIS = 200;

    private static final long POSTPONE_MILLIS = 500;

    /** A reader must not be able to keep the history forever. */
    private static final long MAX_POSTPONED_MILLIS = 600_000;

    private final KeySpaceUpdate update;
    private final KeySpaceState.Builder state;

    HistorySweeper(KeySpaceUpdate update) {
        this.update = update;
        this.state = update.state;
    }

    void compact(CompactionRequest request) {
        TxnPlan.checkRevision(
                request.getRevision(), state.getCompactRevision() + 1, state.getRevision());
        state.setCompactRevision(request.getRevision())
                .setCompactionTimeMs(update.regionTimeMillis());
        if (request.getPhysical() || state.getSweepDeadlineMs() == 0) {
            schedule(request.getPhysical() ? PHYSICAL_DELAY_MILLIS : DELAY_MILLIS);
        }
    }

    /**
     * Gives the replay and the watchers of a revision their time if it was compacted while pending.
     */
    void restartDelayFor(long revision) {
        if (state.getSweepDeadlineMs() != 0 && state.getSweepTarget() >= revision) {
            state.setSweepDeadlineMs(update.regionTimeMillis() + DELAY_MILLIS);
        }
    }

    private void schedule(long delayMillis) {
        state.setSweepTarget(state.getCompactRevision())
                .setSweepOrdinal(0) // the last sweep has kept the changes of its target
                .setSweepDeadlineMs(update.regionTimeMillis() + delayMillis);
    }

    /** Continues a sweep that is due, unless a read holds a revision that it would delete. */
    void step(long heldRevision) {
        if (state.getSweepDeadlineMs() == 0
                || state.getSweepDeadlineMs() > update.regionTimeMillis()) {
            return;
        }
        long target = Math.max(state.getSweepTarget(), state.getSweepRevision());
        if (heldRevision != 0
                && heldRevision < target
                && state.getSweepPostponedMs() < MAX_POSTPONED_MILLIS) {
            state.setSweepPostponedMs(state.getSweepPostponedMs() + POSTPONE_MILLIS)
                    .setSweepDeadlineMs(update.regionTimeMillis() + POSTPONE_MILLIS);
            return;
        }
        ApplyLimits limits = update.limits;
        List<KeyChange> changes = new ArrayList<>();
        long[] sizeBytes = {0};
        BooleanSupplier hasRoom =
                () -> changes.size() < limits.sweepChanges() && sizeBytes[0] < limits.stepBytes();
        update.reader()
                .scanChanges(
                        new ChangePosition(state.getSweepRevision(), state.getSweepOrdinal()),
                        ChangePosition.after(target),
                        change -> {
                            changes.add(change);
                            sizeBytes[0] += change.getKey().size() + change.getValue().size();
                            return hasRoom.getAsBoolean();
                        });
        changes.forEach(change -> update.writer.sweep(change, target));
        boolean isDone = hasRoom.getAsBoolean();
        ChangePosition next =
                isDone
                        ? ChangePosition.startOf(target)
                        : ChangePosition.of(changes.getLast()).next();
        state.setSweepRevision(next.revision())
                .setSweepOrdinal(next.ordinal())
                .setSweepDeadlineMs(isDone ? 0 : update.regionTimeMillis() + 1);
        if (isDone) {
            state.clearSweepPostponedMs();
        }
        if (isDone && target < state.getCompactRevision()) {
            schedule(DELAY_MILLIS);
        }
    }
}
