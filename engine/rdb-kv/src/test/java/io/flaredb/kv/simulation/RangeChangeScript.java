package io.flaredb.kv.simulation;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.kv.apply.ApplyResult;
import io.flaredb.kv.command.MergeSource;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.command.RaftCommand.Merge.Step;
import io.flaredb.kv.transaction.TransactionTable;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.meta.MergePhase;
import java.util.ArrayList;
import java.util.List;

/**
 * Proposes splits and the steps of merges, and repeats steps that must no longer have an effect.
 */
final class RangeChangeScript {
    private static final int MAX_REGIONS = 4;

    private record StaleStep(RegionId region, long epoch, RaftCommand.RangeChange command) {}

    private final ReplicatedRegions cluster;
    private final SeededChooser choose;
    private final SimulationTrace trace;
    private final List<StaleStep> staleSteps = new ArrayList<>();
    private long lastRegionId = ScriptedStore.FIRST_REGION.value();

    RangeChangeScript(ReplicatedRegions cluster, SeededChooser choose, SimulationTrace trace) {
        this.cluster = cluster;
        this.choose = choose;
        this.trace = trace;
    }

    void split() {
        if (cluster.regions().size() == MAX_REGIONS) {
            return;
        }
        Bytes key = choose.oneOf(KeySpaceModel.KEYS);
        RegionId parent = cluster.ownerOf(key);
        boolean done =
                propose(
                        parent,
                        new RaftCommand.Split(new RegionId(++lastRegionId), key, Bytes.EMPTY));
        TransactionTable table = cluster.transactions(parent);
        trace.countIf(done, RareState.SPLIT);
        trace.countIf(done && !table.commits().isEmpty(), RareState.COMMIT_RECORD_INHERITED);
        trace.countIf(!done && table.hasLocks(), RareState.SPLIT_BLOCKED_BY_LOCK);
    }

    void startMerge() {
        RegionId target = choose.oneOf(cluster.regions());
        Bytes end = cluster.leader().range(target).endExclusive();
        if (!end.isEmpty()) {
            RegionId source = cluster.ownerOf(end);
            MergeSource attempt = new MergeSource(source, cluster.leader().epoch(source), 1);
            cluster.commit(target, new RaftCommand.Merge(Step.PREPARE, attempt));
        }
    }

    /** Proposes the next step if a randomly chosen region is the target of a merge. */
    void advanceMerge() {
        ScriptedStore leader = cluster.leader();
        RegionId target = choose.oneOf(cluster.regions());
        MergeSource attempt = leader.mergeSource(target);
        if (attempt.equals(MergeSource.NONE)) {
            return;
        }
        RegionId source = attempt.id();
        boolean isPending = leader.epoch(source) == attempt.version();
        boolean isFrozen = leader.phase(source).isFrozen();
        if (leader.phase(target) == MergePhase.PREPARED) {
            if (!isPending || choose.oneIn(5)) {
                propose(target, new RaftCommand.Merge(Step.ABORT, attempt));
                addStale(target, new RaftCommand.Merge(Step.COMMIT, attempt));
            } else if (isFrozen) {
                commitMerge(target, attempt);
            } else {
                propose(source, new RaftCommand.Merge(Step.FREEZE, attempt));
            }
        } else if (isPending) {
            addStale(source, new RaftCommand.Merge(Step.FREEZE, attempt));
            propose(source, new RaftCommand.Merge(Step.RELEASE, attempt));
            trace.countIf(isFrozen, RareState.FROZEN_SOURCE_RELEASED);
        } else {
            propose(target, new RaftCommand.Merge(Step.FINISH, attempt));
        }
    }

    private void commitMerge(RegionId target, MergeSource attempt) {
        cluster.flushForMerge(target, attempt.id());
        boolean done = propose(target, new RaftCommand.Merge(Step.COMMIT, attempt));
        trace.countIf(done, RareState.MERGE);
        trace.countIf(!done, RareState.MERGE_BLOCKED_BY_LOCK);
    }

    private boolean propose(RegionId region, RaftCommand.RangeChange command) {
        long epoch = cluster.leader().epoch(region);
        boolean done = cluster.commit(region, command) instanceof ApplyResult.Done;
        if (done) {
            staleSteps.add(new StaleStep(region, epoch, command));
        }
        return done;
    }

    private void addStale(RegionId region, RaftCommand.Merge step) {
        staleSteps.add(new StaleStep(region, cluster.leader().epoch(region), step));
    }

    void proposeStaleStep() {
        List<RegionId> live = cluster.regions();
        staleSteps.removeIf(step -> !live.contains(step.region()));
        if (staleSteps.isEmpty()) {
            return;
        }
        StaleStep step = choose.oneOfLast(8, staleSteps);
        // A merge step names its attempt, so it is stale even in the current epoch.
        long epoch =
                step.command() instanceof RaftCommand.Merge && choose.oneIn(2)
                        ? cluster.leader().epoch(step.region())
                        : step.epoch();
        assertThat(cluster.commit(step.region(), epoch, step.command()))
                .as("result of a stale step")
                .isIn(
                        new ApplyResult.Blocked(RejectionReason.CONFLICTING_CHANGE),
                        new ApplyResult.WrongRange());
        trace.countIf(true, RareState.STALE_STEP_IGNORED);
    }
}
