package io.flaredb.pd.execution;

import io.flaredb.pd.execution.StepAction.Abandon;
import io.flaredb.pd.execution.StepAction.ChangePeers;
import io.flaredb.pd.execution.StepAction.Finish;
import io.flaredb.pd.execution.StepAction.Transfer;
import io.flaredb.pd.execution.StepAction.Wait;
import io.flaredb.pd.metadata.ClusterState;
import io.flaredb.pd.schedule.SchedulerKind;
import io.flaredb.pd.schedule.Step;
import io.flaredb.pd.schedule.StoreView;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.pd.RegionHeartbeatRequest;
import io.flaredb.proto.pd.RegionRoute;
import io.flaredb.proto.pd.StoreState;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Derives the next action for a step from its region's latest heartbeat. The stage of a step
 * follows from the region's peers, so a new leader of the placement driver continues the step
 * without repeating a stage.
 */
final class StepEvaluator {
    private static final int MAX_ADD_ATTEMPTS = 5;

    private final ClusterObserver observer;
    private final ClusterState state;
    private final RegionHeartbeatRequest heartbeat;
    private final int attempts;

    /**
     * Creates the service.
     *
     * @param attempts the number of instructions that have not changed the region
     */
    StepEvaluator(
            ClusterObserver observer,
            ClusterState state,
            RegionHeartbeatRequest heartbeat,
            int attempts) {
        this.observer = observer;
        this.state = state;
        this.heartbeat = heartbeat;
        this.attempts = attempts;
    }

    StepAction evaluate(Step step) {
        if (heartbeat.getChangeRunning()) {
            return new Wait();
        }
        return switch (step) {
            case Step.AddReplica add -> addReplica(add);
            case Step.MoveReplica move -> moveReplica(move);
            case Step.RemoveReplica remove -> removeReplica(remove.from());
            case Step.TransferLeader transfer -> transferLeader(transfer);
            case Step.Merge merge -> merge(merge);
        };
    }

    /** There is only one attempt, because the source serves no requests during a merge. */
    private StepAction merge(Step.Merge step) {
        RegionRoute source = state.regions().find(step.sourceRegionId());
        if (source == null) {
            return new Finish();
        }
        if (!source.getRegion().getStartKey().equals(heartbeat.getRegion().getEndKey())) {
            return new Abandon("the regions are no longer neighbors");
        }
        return attempts > 0
                ? new Abandon("the merge has failed")
                : new StepAction.Absorb(step.sourceRegionId());
    }

    private StepAction addReplica(Step.AddReplica step) {
        if (peerOn(step.to()) != null) {
            return new Finish();
        }
        if (peers().size() >= replicas()) {
            return new Abandon("the region has enough replicas");
        }
        return add(step, step.to(), null);
    }

    private StepAction moveReplica(Step.MoveReplica step) {
        if (peerOn(step.to()) != null) {
            return removeReplica(step.from());
        }
        Peer source = peerOn(step.from());
        return source == null
                ? new Abandon("the source replica has been removed")
                : add(step, step.to(), source);
    }

    private StepAction add(Step step, long storeId, @Nullable Peer thenRemove) {
        StoreView target = observer.store(state, storeId);
        if (attempts >= MAX_ADD_ATTEMPTS) {
            return new Abandon(attempts + " attempts have failed");
        }
        if (!canReceive(step, target)) {
            return new Abandon("the target store cannot receive a replica");
        }
        return target.liveness() == StoreState.STORE_STATE_UP
                ? new ChangePeers(storeId, thenRemove)
                : new Wait();
    }

    /**
     * A removal is retried without a limit. The surplus replica of an abandoned move would stay,
     * because the schedulers assume that an operator has added it.
     */
    private StepAction removeReplica(long storeId) {
        Peer source = peerOn(storeId);
        if (source == null) {
            return new Finish();
        }
        if (peers().size() <= replicas()) {
            return new Abandon("the region has no surplus replica");
        }
        if (!isLost(source) && peers().stream().anyMatch(this::isLost)) {
            return new Abandon("a lost replica must be removed first");
        }
        long responsive = peers().stream().filter(this::isResponsive).count();
        return isResponsive(source) && responsive <= replicas()
                ? new Wait()
                : new ChangePeers(0, source);
    }

    /** There is only one attempt, because the region accepts no writes during a transfer. */
    private StepAction transferLeader(Step.TransferLeader step) {
        long leader = heartbeat.getLeader().getStoreId();
        if (leader == step.to()) {
            return new Finish();
        }
        if (leader != step.from() || attempts > 0) {
            return new Abandon("the target has not become the leader");
        }
        Peer target = peerOn(step.to());
        return target != null
                        && isResponsive(target)
                        && canReceive(step, observer.store(state, step.to()))
                ? new Transfer(target)
                : new Abandon("the target cannot become the leader");
    }

    /** All stores count as flapping at the start of a term, which must not end a step. */
    private boolean canReceive(Step step, StoreView store) {
        boolean needsStableStore =
                step.scheduler() != SchedulerKind.REPAIR && !observer.isWarmingUp();
        return observer.mayBeUp(store)
                && store.writable()
                && !store.decommissioning()
                && !(needsStableStore && store.flapping());
    }

    private boolean isLost(Peer peer) {
        StoreView store = observer.store(state, peer.getStoreId());
        return store.liveness() == StoreState.STORE_STATE_DOWN || store.successor() != 0;
    }

    private boolean isResponsive(Peer peer) {
        return !heartbeat.getUnresponsivePeerIdsList().contains(peer.getId());
    }

    private @Nullable Peer peerOn(long storeId) {
        for (Peer peer : peers()) {
            if (peer.getStoreId() == storeId) {
                return peer;
            }
        }
        return null;
    }

    private List<Peer> peers() {
        return heartbeat.getRegion().getPeersList();
    }

    private int replicas() {
        return state.config().getReplicas();
    }
}
