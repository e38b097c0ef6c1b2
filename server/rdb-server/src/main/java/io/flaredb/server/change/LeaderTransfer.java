package io.flaredb.server.change;

import static io.flaredb.server.control.Coroutine.await;

import io.flaredb.net.flow.Futures;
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

    private final @Nullable Peer target;

    /** Creates a transfer to the target, or to any other peer if that is null. */
    public LeaderTransfer(ChangeContext context, RegionPeer region, @Nullable Peer target) {
        super(context, region);
        this.target = target;
    }

    @Override
    GroupState run() {
        // A paused peer could act on the transfer whenever it resumes.
        if (target != null && !awaitAliveVoters("CHECKING_TARGET").contains(target)) {
            throw new ChangeRejectedException(
                    "store %s is not responding to the leader of region %s"
                            .formatted(Long.toUnsignedString(target.getStoreId()), region.id()));
        }
        try {
            var drained = loop.within(PROPOSAL_DRAIN_TIMEOUT, region.proposer().pause());
            await("DRAINING_PROPOSALS", Futures.settled(drained));
            // On a stalled disk, even the request can block.
            CompletableFuture<Void> done =
                    loop.offload(this::request).thenCompose(started -> started);
            awaitRaft(
                    "TRANSFERRING",
                    loop.within(context.electionTimeout.plus(TRANSFER_MARGIN), done));
            return region.state();
        } finally {
            region.proposer().resume();
        }
    }

    private CompletableFuture<Void> request() {
        return target == null
                ? region.group().transferLeadership()
                : region.group().transferLeadership(RegionDescriptors.raftPeer(target));
    }
}
