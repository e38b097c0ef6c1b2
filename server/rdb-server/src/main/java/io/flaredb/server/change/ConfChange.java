package io.flaredb.server.change;

import static io.flaredb.server.control.Coroutine.await;

import io.flaredb.kv.command.RaftCommand;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.server.control.ChangeFailedException;
import io.flaredb.server.region.RegionErrors;
import io.flaredb.server.region.RegionPeer;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.function.BooleanSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The steps that the addition and the removal of a peer share. The result is the new descriptor.
 */
abstract class ConfChange extends RegionChange<Region> {
    private static final Logger log = LoggerFactory.getLogger(ConfChange.class);
    private static final Duration NO_OP_INTERVAL = Duration.ofSeconds(5);

    /** Its cutoff matches no session. */
    static final RaftCommand NO_OP = new RaftCommand.ExpireSessions(0);

    final Region before;
    final Peer peer;

    ConfChange(ChangeContext context, RegionPeer region, Region before, Peer peer) {
        super(context, region);
        this.before = before;
        this.peer = peer;
    }

    /** This replica may have lost and regained the leadership since the change was decided. */
    final void checkPeersUnchanged() {
        checkNotMerging(region);
        if (!DescriptorSync.hasSamePeers(DescriptorSync.votersOf(region), before.getPeersList())) {
            throw RegionErrors.serverIsBusy(
                    RejectionReason.CONFLICTING_CHANGE,
                    "another leader has changed the peers of region " + region.id());
        }
    }

    /**
     * Follows a configuration change without a timeout. The group accepts no other change in the
     * meantime, and a new replica that is receiving a snapshot must not be recreated. The wait ends
     * because the group abandons an unresponsive replica and a leader without a majority steps
     * down.
     */
    final void awaitCommit(String state, CompletableFuture<Void> change) {
        // SOFAJRaft checks whether a new replica has caught up only after an append, and can miss
        // the moment. An idle region needs another entry to trigger the check again.
        Future<?> noOps = loop.repeat(NO_OP_INTERVAL, () -> region.propose(NO_OP));
        try {
            awaitRaft(state, change);
        } finally {
            noOps.cancel(false);
        }
    }

    final Region awaitDescriptor(boolean listsPeer) {
        DescriptorSync.propose(region);
        BooleanSupplier updated =
                () -> region.descriptor().getPeersList().contains(peer) == listsPeer;
        if (!await("UPDATING_DESCRIPTOR", loop.until(LOG_TIMEOUT, updated))) {
            throw new ChangeFailedException(
                    "region %s: the change did not finish within %s"
                            .formatted(region.id(), LOG_TIMEOUT),
                    null);
        }
        return region.descriptor();
    }

    /** Never fails, because the peer's store also detects the removal by itself. */
    final void destroyReplica(String state, Region without) {
        try {
            await(state, context.otherStores.destroyReplica(without, peer));
        } catch (RuntimeException e) {
            log.info(
                    "could not destroy replica {} of region {}: {}",
                    Long.toUnsignedString(peer.getId()),
                    region.id(),
                    e.getMessage());
        }
    }
}
