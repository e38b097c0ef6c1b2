package io.flaredb.server.change;

import static io.flaredb.server.control.Coroutine.await;

import io.flaredb.proto.epoch.RegionEpochs;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.region.GetMembershipResponse;
import io.flaredb.server.control.ChangeRejectedException;
import io.flaredb.server.region.RegionDescriptors;
import io.flaredb.server.region.RegionPeer;
import java.util.ArrayDeque;
import java.util.HashSet;
import java.util.List;
import java.util.Queue;
import java.util.Set;

/**
 * Searches for evidence that a replica is no longer a member. It must come from a peer in the
 * replica's own configuration, or from a peer that one of those names. If too many of those are
 * gone or down, it may come from a leader that has just confirmed its leadership with a majority.
 * The only replica of a region never qualifies.
 */
final class RemovalCheck {
    private final StoreAdminClient otherStores;
    private final RegionPeer replica;
    private final Region hint;
    private final Set<Long> seen = new HashSet<>();
    private final Queue<Long> stores = new ArrayDeque<>();

    /** The hint is a descriptor from an untrusted source. */
    RemovalCheck(StoreAdminClient otherStores, RegionPeer replica, Region hint) {

        this.otherStores = otherStores;
        this.replica = replica;
        this.hint = hint;
    }

    /** Returns the view that is the evidence. Call it in a procedure. */
    GetMembershipResponse run() {
        seen.add(replica.self().getStoreId());
        enqueue(replica.descriptor().getPeersList());
        enqueue(replica.committedVoters().stream().map(RegionDescriptors::protoPeer).toList());

        int absent = 0;
        while (!stores.isEmpty()) {
            GetMembershipResponse view = queryNext("QUERYING_MEMBER");
            if (showsRemoval(view)) {
                return view;
            }
            absent += view.hasRegion() ? 0 : 1;
            enqueue(view.getRegion().getPeersList());
        }
        // Use the hint only if the replica has no leader, and too few of its peers can elect one.
        if (2 * absent >= seen.size() && replica.state().leader() == null) {
            enqueue(hint.getPeersList());
        }
        while (!stores.isEmpty()) {
            GetMembershipResponse view = queryNext("QUERYING_HINTED_LEADER");
            if (view.getConfirmedLeader() && showsRemoval(view)) {
                return view;
            }
        }
        throw new ChangeRejectedException(
                "keeping peer %s of region %s because no other replica confirms its removal"
                        .formatted(Long.toUnsignedString(replica.self().getId()), replica.id()));
    }

    /** Returns an empty view if the store provides none. */
    private GetMembershipResponse queryNext(String state) {
        var view = otherStores.membership(stores.remove(), replica.id().value());
        try {
            return await(state, view);
        } catch (RuntimeException _) {
            return GetMembershipResponse.getDefaultInstance();
        }
    }

    private void enqueue(List<Peer> peers) {
        for (Peer peer : peers) {
            if (seen.size() <= 2 * MembershipVerifier.MAX_PEERS && seen.add(peer.getStoreId())) {
                stores.add(peer.getStoreId());
            }
        }
    }

    /**
     * A follower's view counts only if it is newer than the replica's. The current leader's view
     * also counts at the same epoch, which is the case after it has abandoned adding the peer.
     */
    private boolean showsRemoval(GetMembershipResponse view) {
        Region region = view.getRegion();
        Peer self = replica.self();
        int order = RegionEpochs.comparePeers(region, replica.descriptor());
        return region.getId() == replica.id().value()
                && (order > 0 || (order == 0 && view.getConfirmedLeader()))
                && !region.getPeersList().contains(self)
                && !view.getVotersList().contains(self)
                && !view.getJoining().equals(self);
    }
}
