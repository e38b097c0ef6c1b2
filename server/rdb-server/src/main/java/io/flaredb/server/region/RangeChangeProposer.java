package io.flaredb.server.region;

import io.flaredb.kv.apply.ApplyResult;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.proto.meta.Region;
import io.flaredb.raft.GroupState;
import io.flaredb.server.control.ChangeFailedException;
import io.flaredb.server.control.ChangeRejectedException;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeoutException;
import java.util.function.Function;

/**
 * Logs the entries of a split or merge under one term and epoch. Its user must exclude the region's
 * other changes. Methods block.
 */
record RangeChangeProposer(RegionPeer region, GroupState state, Region descriptor)
        implements AutoCloseable {
    private static final Duration DRAIN_TIMEOUT = Duration.ofSeconds(1);
    private static final Duration BUSY_BACKOFF = Duration.ofMillis(200);

    /** A transaction that was queued before the drain can still take its locks. */
    private static final int MAX_DRAINS = 5;

    /** Runs a change on a leader whose descriptor matches its Raft configuration. */
    static <T> T runExclusively(RegionPeer region, Function<RangeChangeProposer, T> change) {
        return ConfChangeCoordinator.runExclusively(
                region,
                () -> {
                    region.checkIsLeader();
                    GroupState state = region.state();
                    // A frozen region cannot update its descriptor, and must be able to log its
                    // release.
                    Region descriptor =
                            region.mergePhase().isFrozen()
                                    ? region.descriptor()
                                    : ConfChangeCoordinator.upToDateDescriptor(region);
                    try (var proposer = new RangeChangeProposer(region, state, descriptor)) {
                        return change.apply(proposer);
                    }
                });
    }

    /**
     * Rejects new transactions until this proposer is closed, and logs a change once no locks are
     * held.
     */
    void proposeWhenIdle(RaftCommand.RangeChange change) {
        region.proposer().setDrainingTransactions(true);
        for (int i = 0;
                i < MAX_DRAINS
                        && Polling.await(
                                DRAIN_TIMEOUT,
                                () -> !region.stateMachine().transactions().hasLocks());
                i++) {
            region.checkNotRestoring();
            if (propose(change)) {
                return;
            }
        }
        throw RegionErrors.serverIsBusy(
                BUSY_BACKOFF, "transactions hold locks in region " + region.id());
    }

    /**
     * Returns whether the change took effect. It has no timeout, because the peers must not change
     * while it still can.
     */
    boolean propose(RaftCommand.RangeChange change) {
        try {
            ApplyResult result =
                    region.proposer()
                            .proposeRangeChange(state, descriptor.getEpoch().getVersion(), change)
                            .join();
            region.proposer().announceCommit();
            return result instanceof ApplyResult.Done;
        } catch (CompletionException e) {
            throw ConfChangeCoordinator.mapFailure(region, new ExecutionException(e.getCause()));
        }
    }

    /** Waits for other replicas before the change has taken effect. */
    void awaitReplicas(CompletableFuture<?> replicas, Duration timeout) {
        try {
            ConfChangeCoordinator.await(region, replicas, timeout);
        } catch (ChangeFailedException e) {
            throw new ChangeRejectedException(
                    e.getCause() instanceof TimeoutException
                            ? "region %s: a replica did not respond within %d s"
                                    .formatted(region.id(), timeout.toSeconds())
                            : String.valueOf(e.getMessage()),
                    e);
        }
    }

    @Override
    public void close() {
        region.proposer().setDrainingTransactions(false);
    }
}
