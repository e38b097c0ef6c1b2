package io.flaredb.storage.engine;

import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.FailPoint;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.meta.ApplyState;
import io.flaredb.storage.meta.MergePhase;
import io.flaredb.storage.mutation.RangeDeletion;
import io.flaredb.storage.mutation.WriteSet;
import io.flaredb.storage.raftlog.HardState;
import java.util.Map;

/**
 * Deletes a replica from the store, in steps that survive a crash between any two. Different
 * regions may be destroyed concurrently.
 */
public final class ReplicaDestroyer {
    private final StorageEngine engine;
    private final WriteFailureGuard guard;
    private final ReplicaStorage replicas;
    private final RaftLogRegistry logs;
    private final InstallStateStore installStates;

    ReplicaDestroyer(
            StorageEngine engine,
            WriteFailureGuard guard,
            ReplicaStorage replicas,
            RaftLogRegistry logs,
            InstallStateStore installStates) {
        this.engine = engine;
        this.guard = guard;
        this.replicas = replicas;
        this.logs = logs;
        this.installStates = installStates;
    }

    /**
     * Durably deletes a replica's data, Raft log and metadata. An interrupted call must be
     * repeated; until then, {@link InstallStateStore#isInstalling} returns true.
     *
     * @param initialRange the region's range, unless its apply state has one
     */
    public void destroy(RegionId region, KeyRange initialRange) {
        ApplyState state = engine.applyState(region);
        boolean isMerged = state.mergePhase() == MergePhase.MERGED;
        if (isMerged) {
            replicas.flush(); // the target must not replay the merge without its source
        }
        installStates.beginDestroy(region);
        FailPoint.DESTROY_MARKED.reached();
        guard.disableRecovery();
        WriteSet deletions = new WriteSet();
        ReplicaStorage.addDeletions(
                deletions, region, isMerged ? null : state.rangeOr(initialRange));
        // A repeat after a crash must not delete the keys that the region has given up.
        replicas.commitReplacement(
                region,
                deletions,
                Map.of(),
                ApplyState.NONE
                        .withBounds(state.bounds())
                        .withMergePhase(isMerged ? MergePhase.MERGED : MergePhase.NONE));
        FailPoint.DESTROY_CLEARED.reached();
        replicas.flush();
        FailPoint.DESTROY_FLUSHED.reached();
        discard(region);
    }

    /** Durably deletes the Raft log and the metadata of a replica that has no data. */
    public void discard(RegionId region) {
        ColumnFamily staged = ColumnFamily.REQUESTS; // by a split that was never committed
        if (replicas.readRegionState(staged, region, entries -> entries.findAny().isPresent())) {
            WriteSet deletion = new WriteSet();
            deletion.add(new RangeDeletion(staged, staged.rangeOf(region, KeyRange.ALL)));
            replicas.stageRegionState(deletion);
            replicas.flush();
        }
        logs.log(region).reset(1);
        logs.log(region).save(HardState.NONE);
        FailPoint.DESTROY_LOG_RESET.reached();
        engine.removeRegion(region);
        installStates.remove(region);
        FailPoint.DESTROYED.reached();
        logs.remove(region);
    }
}
