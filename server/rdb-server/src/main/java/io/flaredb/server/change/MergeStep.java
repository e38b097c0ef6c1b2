package io.flaredb.server.change;

import io.flaredb.kv.command.RaftCommand.Merge;
import io.flaredb.kv.command.RaftCommand.Merge.Step;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.meta.MergePhase;

/**
 * Logs a step that follows from a merge's replicated state. The result is whether it took effect.
 */
final class MergeStep extends RangeProcedure<Boolean> {
    private final StorageEngine engine;
    private final Merge step;

    MergeStep(ChangeContext context, StorageEngine engine, RegionPeer region, Merge step) {
        super(context, region);
        this.engine = engine;
        this.step = step;
    }

    @Override
    Boolean changeRange() {
        if (step.step() != Step.FREEZE) {
            if (region.mergePhase() == MergePhase.FROZEN) { // its leases could not be renewed
                region.clock().recordOutageSince(engine.applyState(region.id()).regionTimeMillis());
            }
            return propose(step.step().name(), step);
        }
        if (region.mergePhase() != MergePhase.NONE
                || !RegionMerge.attemptOf(descriptor).equals(step.source())) {
            return false;
        }
        proposeWhenIdle("FREEZE", step);
        return true;
    }
}
