package io.flaredb.server.change;

import io.flaredb.proto.meta.Peer;
import io.flaredb.raft.GroupState;
import io.flaredb.server.control.ChangeRejectedException;
import io.flaredb.server.region.RegionDescriptors;
import io.flaredb.server.region.RegionPeer;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * Transfers a region's leadership. Proposals pause first, because a transfer makes the outcome of
 * those in flight unknown.
 */
public final class LeaderTransfer extends RegionChange<GroupState> {
    /** In-flight proposals are applied within milliseconds unless a disk stalls. */
    private static final Duration PROPOSAL_DRAIN_TIMEOUT = Duration.ofMillis(500);

    /** Added to the election timeout, after which the group aborts a transfer. */
    private static final Duration TRANSFER_MARGIN = Duration.ofSeconds(20);

    private enum State {
        CHECKING_TARGET,
        DRAINING_PROPOSALS,
        TRANSFERRING
    }

    private final @Nullable Peer target;
    private boolean paused;

    /** Creates a transfer to the target, or to any other peer if that is null. */
    public LeaderTransfer(ChangeContext context, RegionPeer region, @Nullable Peer target) {
        super(context, region);
        this.target = target;
    }

    @Override
    protected void begin() {
        if (target == null) {
            drain();
            return;
        }
        Peer to = target;
        enter(
                State.CHECKING_TARGET,
                aliveVoters(),
                alive -> {
                    // A paused peer could act on the transfer whenever it resumes.
                    if (!alive.contains(to)) {
                        throw new ChangeRejectedException(
                                "store %s is not responding to the leader of region %s"
                                        .formatted(
                                                Long.toUnsignedString(to.getStoreId()),
                                                region.id()));
                    }
                    drain();
                });
    }

    private void drain() {
        paused = true;
        enterIgnoringFailure(
                State.DRAINING_PROPOSALS,
                loop.within(PROPOSAL_DRAIN_TIMEOUT, region.proposer().pause()),
                this::transfer);
    }

    private void transfer() {
        // On a stalled disk, even the request can block.
        CompletableFuture<Void> done = loop.offload(this::request).thenCompose(started -> started);
        enter(
                State.TRANSFERRING,
                inRaft(context.electionTimeout.plus(TRANSFER_MARGIN), done),
                () -> finish(region.state()));
    }

    private CompletableFuture<Void> request() {
        return target == null
                ? region.group().transferLeadership()
                : region.group().transferLeadership(RegionDescriptors.raftPeer(target));
    }

    @Override
    protected void cleanUp() {
        if (paused) {
            region.proposer().resume();
        }
    }
}
