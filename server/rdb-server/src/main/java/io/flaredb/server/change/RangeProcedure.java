package io.flaredb.server.change;

import static io.flaredb.server.control.Coroutine.await;

import io.flaredb.kv.apply.ApplyResult;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.proto.meta.Region;
import io.flaredb.raft.GroupState;
import io.flaredb.rpc.logging.LogBurstLimiter;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.server.control.ChangeFailedException;
import io.flaredb.server.control.ChangeRejectedException;
import io.flaredb.server.region.RegionErrors;
import io.flaredb.server.region.RegionPeer;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeoutException;
import java.util.function.BooleanSupplier;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;

/**
 * Logs the entries of a split or merge under one term and epoch, on a leader whose descriptor
 * matches its Raft configuration.
 */
abstract class RangeProcedure<R> extends RegionChange<R> {
    static final LogBurstLimiter CHANGE_LOG =
            new LogBurstLimiter(
                    LoggerFactory.getLogger(RangeProcedure.class), Level.INFO, "splits and merges");
    static final Duration FLUSH_TIMEOUT = Duration.ofSeconds(8);
    private static final Duration DRAIN_TIMEOUT = Duration.ofSeconds(1);

    /** A transaction that was queued before the drain can still take its locks. */
    private static final int MAX_DRAINS = 5;

    private final GroupState leadership;
    Region descriptor;

    RangeProcedure(ChangeContext context, RegionPeer region) {
        super(context, region);
        this.leadership = region.state();
        this.descriptor = region.descriptor();
    }

    @Override
    final R run() {
        try {
            // A frozen region cannot update its descriptor, and must be able to log its release.
            if (!region.mergePhase().isFrozen()) {
                descriptor = await("SYNCING_DESCRIPTOR", DescriptorSync.synced(loop, region));
            }
            return changeRange();
        } finally {
            region.proposer().setDrainingTransactions(false);
        }
    }

    abstract R changeRange();

    final void checkCanChange() {
        checkNotMerging(region);
        region.dispute().check();
        region.checkNotRestoring();
        region.space().checkSpaceForData();
    }

    /**
     * Rejects new transactions until the procedure ends, and logs a change once no locks are held.
     */
    final void proposeWhenIdle(String state, RaftCommand.RangeChange change) {
        region.proposer().setDrainingTransactions(true);
        BooleanSupplier isIdle = () -> !region.stateMachine().transactions().hasLocks();
        for (int i = 0; i < MAX_DRAINS; i++) {
            if (!await("DRAINING_TRANSACTIONS", loop.until(DRAIN_TIMEOUT, isIdle))) {
                throw RegionErrors.serverIsBusy(
                        RejectionReason.KEY_LOCKED,
                        "transactions hold locks in region " + region.id());
            }
            checkBeforeProposal();
            if (propose(state, change)) {
                return;
            }
        }

        checkCanChange();
        throw RegionErrors.serverIsBusy(
                RejectionReason.CHANGE_NOT_READY,
                "region %s was not idle in %d attempts".formatted(region.id(), MAX_DRAINS));
    }

    void checkBeforeProposal() {
        region.checkNotRestoring();
    }

    /**
     * Returns whether the change took effect. It has no timeout, because the peers must not change
     * while it still can.
     */
    final boolean propose(String state, RaftCommand.RangeChange change) {
        long version = descriptor.getEpoch().getVersion();
        ApplyResult result =
                awaitRaft(state, region.proposer().proposeInState(leadership, version, change));
        region.proposer().announceCommit();
        return result instanceof ApplyResult.Done;
    }

    /** Waits for other replicas. The change has not taken effect, so a failure is a rejection. */
    final void awaitReplicas(String state, CompletableFuture<?> replicas, Duration timeout) {
        try {
            awaitRaft(state, loop.within(timeout, replicas));
        } catch (ChangeFailedException e) {
            throw new ChangeRejectedException(
                    e.getCause() instanceof TimeoutException
                            ? "region %s: a replica did not respond within %d s"
                                    .formatted(region.id(), timeout.toSeconds())
                            : String.valueOf(e.getMessage()),
                    e);
        }
    }
}
