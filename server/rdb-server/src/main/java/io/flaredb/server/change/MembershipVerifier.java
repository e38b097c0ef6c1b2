package io.flaredb.server.change;

import static io.flaredb.server.control.Coroutine.await;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.flaredb.bytes.SizeLimits;
import io.flaredb.proto.epoch.RegionEpochs;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.region.GetMembershipResponse;
import io.flaredb.server.control.ChangeRejectedException;
import io.flaredb.server.control.ControlLoop;
import io.flaredb.server.region.PeerRegistry;
import io.flaredb.server.region.RegionDescriptors;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.server.region.ReplicaLifecycle;
import io.flaredb.storage.RegionId;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;

/**
 * Creates or deletes a replica on this store once the region's Raft group confirms the change. A
 * request or the placement driver's metadata is only a reason to check, because either may be
 * wrong. Thread-safe. The documented exceptions fail the futures.
 */
public final class MembershipVerifier {

    /** The placement driver rejects a descriptor with more peers. */
    static final int MAX_PEERS = 100;

    private static final int MAX_DESCRIPTOR_BYTES = 16 * 1024;
    private static final long MAX_EPOCH = 1L << 32;
    private static final long MAX_ID = 1L << 62;

    /** Shorter than the deadline of a query. */
    private static final Duration LEADER_CONFIRMATION_TIMEOUT = Duration.ofSeconds(2);

    private final long storeId;
    private final PeerRegistry regions;
    private final ControlLoop loop;
    private final ReplicaLifecycle lifecycle;
    private final ChangeContext context;
    private volatile boolean decommissioning;

    public MembershipVerifier(
            ChangeContext context, long storeId, PeerRegistry regions, ReplicaLifecycle lifecycle) {
        this.loop = context.loop;
        this.lifecycle = lifecycle;
        this.storeId = storeId;
        this.regions = regions;
        this.context = context;
    }

    /** Sets whether this store rejects new replicas because it is being decommissioned. */
    public void setDecommissioning(boolean value) {
        decommissioning = value;
    }

    /**
     * Returns this store's view of a region, for the verifier of another store.
     *
     * @throws IllegalArgumentException if the request is for another store
     * @throws ChangeRejectedException if the store is starting or stopping
     * @throws RegionException if the replica is not a member yet
     */
    public CompletableFuture<GetMembershipResponse> describe(long requestStoreId, long regionId) {
        return loop.spawn(() -> viewOf(requestStoreId, regionId));
    }

    private GetMembershipResponse viewOf(long requestStoreId, long regionId) {
        await(regions.startup());
        checkStore(requestStoreId);
        regions.checkRunning();
        RegionPeer replica = regions.find(new RegionId(regionId));
        GetMembershipResponse.Builder view = GetMembershipResponse.newBuilder();
        if (replica == null) {
            return view.build();
        }
        // Read in the order in which a new peer passes the stages, so that it cannot be missed.
        Peer joining = context.joiningPeers.get(replica);
        if (joining == null) {
            replica.checkIsMember();
        } else {
            view.setJoining(joining);
        }
        if (replica.isLeader()) {
            addLeaderView(replica, view);
        }
        replica.committedVoters()
                .forEach(voter -> view.addVoters(RegionDescriptors.protoPeer(voter)));
        return view.setRegion(replica.descriptor())
                .addAllReadSnapshots(replica.pins().protectedTimestamps())
                .build();
    }

    private void addLeaderView(RegionPeer replica, GetMembershipResponse.Builder view) {
        var confirmed = loop.within(LEADER_CONFIRMATION_TIMEOUT, replica.group().catchUp());
        try {
            await(confirmed);
            replica.group()
                    .voters()
                    .forEach(voter -> view.addVoters(RegionDescriptors.protoPeer(voter)));
            view.setConfirmedLeader(true);
        } catch (RuntimeException _) {
            // The view counts only as a follower's.
        }
    }

    /**
     * Creates a replica if the region's leader confirms that it is adding the peer. If the store
     * has an older replica of the region, also confirms that replica's removal. A peer that is
     * already a member has missed a split, and is created at once.
     *
     * @throws IllegalArgumentException if the region or the peer is invalid
     * @throws ChangeRejectedException if the group does not confirm the change
     */
    public CompletableFuture<?> create(
            Region region, Peer peer, long leaderStoreId, long sizeBytes) {
        return loop.spawn(() -> createIfConfirmed(region, peer, leaderStoreId, sizeBytes));
    }

    private void createIfConfirmed(Region region, Peer peer, long leaderStoreId, long sizeBytes) {
        await(regions.startup());
        validate(region, peer);
        RegionPeer existing = regions.find(new RegionId(region.getId()));
        if (existing != null && existing.self().equals(peer)) {
            return;
        }
        if (region.getEpoch().getVersion() > 1 && region.getPeersList().contains(peer)) {
            createMissing(region.getId(), peer, leaderStoreId);
            return;
        }
        if (decommissioning) {
            throw new ChangeRejectedException(
                    "store %s accepts no replicas because it is being decommissioned; cancel that first"
                            .formatted(Long.toUnsignedString(storeId)));
        }
        GetMembershipResponse view = query(leaderStoreId, region.getId());
        checkIsJoining(view, region, peer, leaderStoreId);
        if (existing != null) {
            confirmRemoval(existing, view.getRegion());
        }
        await(lifecycle.create(view.getRegion(), peer, sizeBytes, existing));
    }

    private void checkIsJoining(
            GetMembershipResponse view, Region region, Peer peer, long leaderStoreId) {
        if (!view.getJoining().equals(peer) || view.getRegion().getId() != region.getId()) {
            throw new ChangeRejectedException(
                    "store %s has not confirmed that it is adding peer %s to region %s; check that it is reachable from this store"
                            .formatted(
                                    Long.toUnsignedString(leaderStoreId),
                                    Long.toUnsignedString(peer.getId()),
                                    Long.toUnsignedString(region.getId())));
        }
        validate(view.getRegion(), peer);
    }

    private void createMissing(long regionId, Peer peer, long senderStoreId) {
        GetMembershipResponse view = query(senderStoreId, regionId);
        if (view.getRegion().getId() != regionId
                || !view.getRegion().getPeersList().contains(peer)) {
            throw new ChangeRejectedException(
                    "store %s has not confirmed that peer %s is a member"
                            .formatted(
                                    Long.toUnsignedString(senderStoreId),
                                    Long.toUnsignedString(peer.getId())));
        }
        validate(view.getRegion(), peer);
        await(lifecycle.createMissing(view.getRegion(), peer));
    }

    /**
     * Deletes a replica if a peer of {@code hint} confirms that a merge has ended its region. Call
     * it in a procedure.
     */
    void removeIfMerged(RegionPeer replica, Region hint) {
        if (!supersedes(hint, replica)) {
            return;
        }
        for (Peer peer : hint.getPeersList()) {
            if (supersedes(query(peer.getStoreId(), hint.getId()).getRegion(), replica)) {
                await(lifecycle.removeMerged(replica));
                return;
            }
        }
    }

    /** A region keeps its start key for as long as it exists. */
    private static boolean supersedes(Region other, RegionPeer replica) {
        return other.getId() != replica.id().value()
                && RegionEpochs.compareRanges(other, replica.descriptor()) > 0
                && RegionDescriptors.rangeOf(other).contains(replica.range().startInclusive());
    }

    /**
     * Deletes the replica of a peer, if it exists and the group confirms the reported removal.
     *
     * @throws IllegalArgumentException if the request is invalid or older than the replica
     * @throws ChangeRejectedException if the group does not confirm the removal
     */
    public CompletableFuture<?> remove(Region reported, Peer peer) {
        return loop.spawn(() -> removeIfConfirmed(reported, peer));
    }

    private void removeIfConfirmed(Region reported, Peer peer) {
        await(regions.startup());
        validate(reported, peer);
        RegionPeer replica = regions.find(new RegionId(reported.getId()));
        if (replica == null || !replica.self().equals(peer)) {
            return;
        }
        ReplicaLifecycle.checkOmits(reported, peer);
        if (RegionEpochs.comparePeers(reported, replica.descriptor()) < 0) {
            throw new IllegalArgumentException(
                    "conf_version is %d, but the replica of region %s already has %d"
                            .formatted(
                                    reported.getEpoch().getConfVersion(),
                                    replica.id(),
                                    replica.descriptor().getEpoch().getConfVersion()));
        }
        await(lifecycle.remove(confirmRemoval(replica, reported), peer));
    }

    /** Returns the group's descriptor, without the replica. */
    @CanIgnoreReturnValue
    private Region confirmRemoval(RegionPeer replica, Region hint) {
        var check = new RemovalCheck(context.otherStores, replica, hint);
        GetMembershipResponse evidence =
                await(loop.start("RemovalCheck", replica.id(), check::run));
        if (evidence.getConfirmedLeader()) {
            lifecycle.markRemovalConfirmed(replica);
        }
        return evidence.getRegion();
    }

    /** Returns an empty view if the store provides none. */
    private GetMembershipResponse query(long store, long regionId) {
        var view = context.otherStores.membership(store, regionId);
        try {
            return await(view);
        } catch (RuntimeException _) {
            return GetMembershipResponse.getDefaultInstance();
        }
    }

    private void validate(Region region, Peer peer) {
        checkStore(peer.getStoreId());
        checkRange("peer id", peer.getId(), 1, MAX_ID);
        checkRange("region id", region.getId(), 1, MAX_ID);
        checkRange("conf_version", region.getEpoch().getConfVersion(), 1, MAX_EPOCH);
        checkRange("version", region.getEpoch().getVersion(), 1, MAX_EPOCH);
        checkRange("the number of peers", region.getPeersCount(), 1, MAX_PEERS);
        checkRange(
                "the size of start_key", region.getStartKey().size(), 0, SizeLimits.MAX_KEY_BYTES);
        checkRange("the size of end_key", region.getEndKey().size(), 0, SizeLimits.MAX_KEY_BYTES);
        checkRange(
                "the size of the descriptor", region.getSerializedSize(), 0, MAX_DESCRIPTOR_BYTES);
    }

    private void checkStore(long requested) {
        if (requested != storeId) {
            throw new IllegalArgumentException(
                    "the request is for store %s, but this is store %s"
                            .formatted(
                                    Long.toUnsignedString(requested),
                                    Long.toUnsignedString(storeId)));
        }
    }

    private static void checkRange(String field, long value, long min, long max) {
        if (value < min || value > max) {
            throw new IllegalArgumentException(
                    "%s is %s; it must be between %d and %d"
                            .formatted(field, Long.toUnsignedString(value), min, max));
        }
    }
}
