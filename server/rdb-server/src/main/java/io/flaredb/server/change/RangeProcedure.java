package io.flaredb.server.change;

import io.flaredb.kv.apply.ApplyResult;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.proto.meta.Region;
import io.flaredb.raft.GroupState;
import io.flaredb.rpc.logging.LogBurstLimiter;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.server.control.ChangeRejectedException;
import io.flaredb.server.region.RegionErrors;
import io.flaredb.server.region.RegionException;
import io.flaredb.server.region.RegionPeer;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeoutException;
import java.util.function.Consumer;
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

    private enum SharedState {
        SYNCING_DESCRIPTOR,
        DRAINING_TRANSACTIONS
    }

    private final GroupState leadership;
    Region descriptor;

    RangeProcedure(ChangeContext context, RegionPeer region) {
        super(context, region);
        this.leadership = region.state();
        this.descriptor = region.descriptor();
    }

    @Override
    protected final void begin() {
        // A frozen region cannot update its descriptor, and must be able to log its release.
        if (region.mergePhase().isFrozen()) {
            onSynced();
            return;
        }
        enter(
                SharedState.SYNCING_DESCRIPTOR,
                DescriptorSync.await(loop, region),
                synced -> {
                    descriptor = synced;
                    onSynced();
                });
    }

    abstract void onSynced();

    final void checkCanChange() {
        checkNotMerging(region);
        region.dispute().check();
        region.checkNotRestoring();
        region.space().checkSpaceForData();
    }

    /** Rejects new transactions until the cleanup, and logs a change once no locks are held. */
    final void proposeWhenIdle(Enum<?> state, RaftCommand.RangeChange change, Runnable onApplied) {
        region.proposer().setDrainingTransactions(true);
        drain(MAX_DRAINS, state, change, onApplied);
    }

    private void drain(
            int drainsLeft, Enum<?> state, RaftCommand.RangeChange change, Runnable onApplied) {
        Consumer<Boolean> onResult =
                applied -> {
                    if (applied) {
                        onApplied.run();
                    } else {
                        drain(drainsLeft - 1, state, change, onApplied);
                    }
                };
        enter(
                SharedState.DRAINING_TRANSACTIONS,
                loop.until(
                        DRAIN_TIMEOUT,
                        () -> drainsLeft == 0 || !region.stateMachine().transactions().hasLocks()),
                isIdle -> {
                    if (!isIdle) {
                        throw RegionErrors.serverIsBusy(
                                RejectionReason.KEY_LOCKED,
                                "transactions hold locks in region " + region.id());
                    }
                    if (drainsLeft == 0) {
                        checkCanChange();
                        throw RegionErrors.serverIsBusy(
                                RejectionReason.CHANGE_NOT_READY,
                                "region %s was not idle in %d attempts"
                                        .formatted(region.id(), MAX_DRAINS));
                    }
                    checkBeforeProposal();
                    propose(state, change, onResult);
                });
    }

    void checkBeforeProposal() {
        region.checkNotRestoring();
    }

    /**
     * Reports whether the change took effect. It has no timeout, because the peers must not change
     * while it still can.
     */
    final void propose(Enum<?> state, RaftCommand.RangeChange change, Consumer<Boolean> onResult) {
        long version = descriptor.getEpoch().getVersion();
        enter(
                state,
                inRaft(region.proposer().proposeInState(leadership, version, change)),
                result -> {
                    region.proposer().announceCommit();
                    onResult.accept(result instanceof ApplyResult.Done);
                });
    }

    /** Waits for other replicas. The change has not taken effect, so a failure is a rejection. */
    final void awaitReplicas(
            Enum<?> state, CompletableFuture<?> replicas, Duration timeout, Runnable next) {
        enter(state, inRaft(timeout, replicas), next, failure -> fail(rejection(failure, timeout)));
    }

    private Throwable rejection(Throwable failure, Duration timeout) {
        if (failure instanceof RegionException) {
            return failure;
        }
        return new ChangeRejectedException(
                failure.getCause() instanceof TimeoutException
                        ? "region %s: a replica did not respond within %d s"
                                .formatted(region.id(), timeout.toSeconds())
                        : String.valueOf(failure.getMessage()),
                failure);
    }

    @Override
    protected final void cleanUp() {
        region.proposer().setDrainingTransactions(false);
    }
}
