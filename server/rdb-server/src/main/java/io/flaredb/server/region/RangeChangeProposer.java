package io.flaredb.server.region;

import io.flaredb.kv.apply.ApplyResult;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.raft.GroupState;
import io.flaredb.raft.RaftFailure;
import io.flaredb.server.control.ChangeFailedException;
import io.flaredb.server.control.ChangeRejectedException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Function;
import java.util.function.Supplier;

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
        return lockAndRun(
                region,
                () -> {
                    region.checkIsLeader();
                    GroupState state = region.state();
                    // A frozen region cannot update its descriptor, and must be able to log its
                    // release.
                    Region descriptor =
                            region.mergePhase().isFrozen()
                                    ? region.descriptor()
                                    : upToDateDescriptor(region);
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
            throw mapFailure(region, new ExecutionException(e.getCause()));
        }
    }

    /** Waits for other replicas before the change has taken effect. */
    void awaitReplicas(CompletableFuture<?> replicas, Duration timeout) {
        try {
            await(region, replicas, timeout);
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

    /** Runs a change, or throws ServerIsBusy if the region is already running one. */
    static <T> T lockAndRun(RegionPeer region, Supplier<T> change) {
        if (!region.tryBeginChange()) {
            throw RegionErrors.serverIsBusy(BUSY_BACKOFF);
        }
        try {
            return change.get();
        } finally {
            region.endChange();
        }
    }

    /** Waits for a future, and cancels it after {@code timeout}. */
    static <T> T await(RegionPeer region, CompletableFuture<T> future, Duration timeout) {
        try {
            return future.get(timeout.toMillis(), TimeUnit.MILLISECONDS);
        } catch (ExecutionException e) {
            throw mapFailure(region, e);
        } catch (TimeoutException e) {
            future.cancel(false);
            throw new ChangeFailedException(
                    "region %s: the change did not finish within %s"
                            .formatted(region.id(), timeout),
                    e);
        } catch (InterruptedException e) {
            throw interrupted(region, e);
        }
    }

    /** Returns a region error if the change never started, and otherwise a failed change. */
    static RuntimeException mapFailure(RegionPeer region, ExecutionException e) {
        Throwable failure = e.getCause() == null ? e : e.getCause();
        return RegionErrors.of(region, failure) instanceof RegionException rejected
                ? rejected
                : new ChangeFailedException("region " + region.id() + ": " + messageOf(failure), e);
    }

    private static RuntimeException interrupted(RegionPeer region, InterruptedException e) {
        Thread.currentThread().interrupt();
        return new ChangeFailedException("region " + region.id() + ": interrupted", e);
    }

    private static String messageOf(Throwable failure) {
        return failure.getMessage() == null ? failure.toString() : failure.getMessage();
    }

    /**
     * Returns the descriptor once it lists the current voters. A new leader may have applied a
     * configuration change but not its descriptor update. A peer that the old descriptor omits may
     * then already be a voter, and its replica must not be destroyed or replaced.
     *
     * @throws RegionException NotLeader, or ServerIsBusy if the descriptor is not updated in time
     */
    static Region upToDateDescriptor(RegionPeer region) {
        List<Peer> voters =
                callGroup(region, () -> region.group().voters()).stream()
                        .map(RegionDescriptors::protoPeer)
                        .toList();
        CompletableFuture<Region> synced =
                region.metadata()
                        .awaitDescriptor(descriptor ->
                                DescriptorSync.hasSamePeers(voters, descriptor.getPeersList())
                                        && !region.metadata().isMembershipAssumed());
        DescriptorSync.propose(region);
        try {
            return synced.get(DESCRIPTOR_LAG_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS);
        } catch (TimeoutException e) {
            synced.cancel(false);
            throw RegionErrors.serverIsBusy(BUSY_BACKOFF);
        } catch (ExecutionException e) {
            throw mapFailure(region, e);
        } catch (InterruptedException e) {
            throw interrupted(region, e);
        }
    }

    private static <T> T callGroup(RegionPeer region, Supplier<T> call) {
        try {
            return call.get();
        } catch (RaftFailure e) {
            throw RegionErrors.of(region, e);
        }
    }

    /** A lagging descriptor is updated by the next heartbeat at the latest. */
    private static final Duration DESCRIPTOR_LAG_TIMEOUT = Duration.ofSeconds(5);
}
