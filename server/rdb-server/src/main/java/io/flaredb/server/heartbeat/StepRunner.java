package io.flaredb.server.heartbeat;

import static io.flaredb.proto.limit.HeartbeatLimits.MAX_STEP_ERROR_LENGTH;

import io.flaredb.net.flow.Futures;
import io.flaredb.proto.pd.RegionHeartbeatRequest;
import io.flaredb.proto.pd.RegionHeartbeatResponse;
import io.flaredb.rpc.logging.LogBurstLimiter;
import io.flaredb.server.change.ConfChangeCoordinator;
import io.flaredb.server.change.RangeChangeCoordinator;
import io.flaredb.server.region.RegionException;
import io.flaredb.server.region.RegionPeer;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;

/**
 * Executes the scheduler steps that arrive in responses to region heartbeats, and reports their
 * outcome in the following heartbeats. Thread-safe.
 */
final class StepRunner {
    private static final Logger log = LoggerFactory.getLogger(StepRunner.class);
    private static final LogBurstLimiter FAILURE_LOG =
            new LogBurstLimiter(log, Level.INFO, "failed scheduler steps");

    private final ConfChangeCoordinator confChanges;
    private final RangeChangeCoordinator rangeChanges;
    private final Runnable triggerHeartbeat;
    private final Set<Long> running = ConcurrentHashMap.newKeySet(); // region IDs
    private final Map<Long, String> unreportedErrors = new ConcurrentHashMap<>(); // by region ID

    StepRunner(
            ConfChangeCoordinator confChanges,
            RangeChangeCoordinator rangeChanges,
            Runnable triggerHeartbeat) {
        this.rangeChanges = rangeChanges;
        this.confChanges = confChanges;
        this.triggerHeartbeat = triggerHeartbeat;
    }

    /**
     * Starts a region's heartbeat with the state of its step. The caller must read the descriptor
     * afterwards, so that the heartbeat includes the result of a step that has ended.
     */
    RegionHeartbeatRequest.Builder newHeartbeat(RegionPeer region) {
        long regionId = region.id().value();
        RegionHeartbeatRequest.Builder heartbeat =
                RegionHeartbeatRequest.newBuilder()
                        .setChangeRunning(
                                running.contains(regionId)
                                        || region.proposer().isDrainingTransactions());
        String error = unreportedErrors.remove(regionId);
        return error == null ? heartbeat : heartbeat.setStepError(error);
    }

    /** Starts the instruction in a response, if there is one. */
    void start(RegionPeer region, RegionHeartbeatResponse response) {
        if ((response.hasReplace()
                        || response.hasTransferLeaderTo()
                        || response.getMergeRegionId() != 0)
                && running.add(region.id().value())) {
            Futures.whenEnded(run(region, response), failure -> onEnded(region, response, failure));
        }
    }

    private CompletableFuture<?> run(RegionPeer region, RegionHeartbeatResponse response) {
        if (response.hasReplace()) {
            return confChanges.replace(region, response.getReplace());
        }
        return response.getMergeRegionId() != 0
                ? rangeChanges.mergeForScheduler(region, response.getMergeRegionId())
                : confChanges.transferLeader(region, response.getTransferLeaderTo().getStoreId());
    }

    private void onEnded(
            RegionPeer region, RegionHeartbeatResponse response, @Nullable Throwable failure) {
        long regionId = region.id().value();
        // After a region error, the leader is busy or has changed.
        if (failure != null && !(failure instanceof RegionException)) {
            String error = String.valueOf(failure.getMessage());
            FAILURE_LOG.log("region {}: scheduler step failed: {}", region.id(), error);
            unreportedErrors.put(
                    regionId, error.substring(0, Math.min(error.length(), MAX_STEP_ERROR_LENGTH)));
        }
        running.remove(regionId);
        // Only after progress, because a failed step would otherwise be retried without a delay.
        if (response.getReplace().hasEpoch()
                && !response.getReplace().getEpoch().equals(region.descriptor().getEpoch())) {
            triggerHeartbeat.run();
        }
    }
}
