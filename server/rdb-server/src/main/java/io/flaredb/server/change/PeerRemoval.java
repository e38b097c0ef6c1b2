package io.flaredb.server.change;

import static io.flaredb.server.control.Coroutine.await;

import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.raft.RaftPeer;
import io.flaredb.raft.group.RaftGroup;
import io.flaredb.server.control.ChangeRejectedException;
import io.flaredb.server.region.RegionDescriptors;
import io.flaredb.server.region.RegionErrors;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.server.region.ReplicaDispute;
import java.util.List;
import java.util.stream.Collectors;

/**
 * Removes a voter and destroys its replica. A leader instead transfers its leadership, and fails
 * with NotLeader.
 */
final class PeerRemoval extends ConfChange {
    private final int minAlive;

    /** A responsive peer is removed only if {@code minAlive} others respond. */
    PeerRemoval(
            ChangeContext context, RegionPeer region, Region before, Peer removed, int minAlive) {
        super(context, region, before, removed);
        this.minAlive = minAlive;
    }

    @Override
    Region run() {
        List<Peer> alive = awaitAliveVoters("CHECKING_QUORUM");
        // An operator's removal is not postponed.
        if (minAlive != 0 && alive.contains(peer) && region.pins().wasEverCut()) {
            new ReadSnapshotGuard(context.otherStores).checkRemoval(before, alive, peer);
            alive = awaitAliveVoters("CHECKING_QUORUM");
        }
        checkRedundancy(alive);
        checkQuorumAfterRemoval(alive);
        if (peer.equals(region.self())) {
            var transfer = new LeaderTransfer(context, region, null).start();
            throw RegionErrors.notLeader(
                    region, await("TRANSFERRING_LEADERSHIP", transfer).leader());
        }
        checkPeersUnchanged();
        checkQuorumWithoutSnapshots(alive);
        awaitCommit("REMOVING_VOTER", region.group().removePeer(RegionDescriptors.raftPeer(peer)));
        Region after = awaitDescriptor(false);
        // An unresponsive store would delay the result. It cleans up on its own later.
        if (alive.contains(peer)) {
            destroyReplica("DESTROYING_REPLICA", after);
        }
        return after;
    }

    private void checkRedundancy(List<Peer> alive) {
        if (minAlive != 0 && region.dispute().isOpen()) {
            throw new ChangeRejectedException(
                    "not removing the replica of region %s on store %s because the replicas differ, and it may be the right one"
                            .formatted(region.id(), Long.toUnsignedString(peer.getStoreId())));
        }
        if (alive.contains(peer) && alive.size() <= minAlive) {
            throw new ChangeRejectedException(
                    "not removing the replica of region %s on store %s because it is responding and too few other replicas are"
                            .formatted(region.id(), Long.toUnsignedString(peer.getStoreId())));
        }
    }

    /**
     * Rejects a removal that would leave no live quorum. The group would append the change anyway
     * and never elect a leader again. Adding a peer needs no such check, because a peer that has
     * just caught up is alive.
     */
    private void checkQuorumAfterRemoval(List<Peer> alive) {
        List<Peer> unresponsive =
                before.getPeersList().stream()
                        .filter(other -> !other.equals(peer) && !alive.contains(other))
                        .toList();
        int remaining = before.getPeersCount() - 1;
        if (remaining - unresponsive.size() <= remaining / 2) {
            throw new ChangeRejectedException(
                    ("removing the replica of region %s on store %s would lose"
                                    + " quorum because these stores are not responding: %s."
                                    + " Remove one of their replicas and try again, or wait until they recover")
                            .formatted(
                                    region.id(),
                                    Long.toUnsignedString(peer.getStoreId()),
                                    storeIds(unresponsive)));
        }
    }

    /**
     * Rejects a removal that needs a lagging peer while the replicas differ. The leader would never
     * send that peer a snapshot, and the pending change would block the one that ends the dispute.
     * It does send snapshots while it removes a peer that contradicts it.
     */
    private void checkQuorumWithoutSnapshots(List<Peer> alive) {
        ReplicaDispute dispute = region.dispute();
        if (!dispute.isOpen() || dispute.differingStoreIds().contains(peer.getStoreId())) {
            return;
        }
        List<Peer> lagging =
                region.query(RaftGroup::laggingVoters, List.<RaftPeer>of()).stream()
                        .map(RegionDescriptors::protoPeer)
                        .filter(alive::contains)
                        .toList();
        List<Peer> current = alive.stream().filter(other -> !lagging.contains(other)).toList();
        long remaining = current.stream().filter(other -> !other.equals(peer)).count();
        int peers = before.getPeersCount();
        boolean commits = current.size() > peers / 2 && remaining > (peers - 1) / 2;
        if (!commits && !lagging.isEmpty()) {
            throw new ChangeRejectedException(
                    ("removing the replica of region %s on store %s would lose quorum because the"
                                    + " replicas differ, and these stores lag: %s. Start any stopped"
                                    + " store. If the leader's data is right, first remove a replica that differs"
                                    + " from it. Otherwise see 'Decide when no majority agrees' in the operations guide")
                            .formatted(
                                    region.id(),
                                    Long.toUnsignedString(peer.getStoreId()),
                                    storeIds(lagging)));
        }
    }

    private static String storeIds(List<Peer> peers) {
        return peers.stream()
                .map(Peer::getStoreId)
                .map(Long::toUnsignedString)
                .collect(Collectors.joining(", "));
    }
}
