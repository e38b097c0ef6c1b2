package io.flaredb.server.region;

import io.flaredb.bytes.SizeLimits;
import io.flaredb.proto.epoch.RegionEpochs;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.region.GetMembershipResponse;
import io.flaredb.raft.RaftFailure;
import io.flaredb.server.control.ChangeRejectedException;
import io.flaredb.storage.RegionId;
import java.util.ArrayDeque;
import java.util.HashSet;
import java.util.List;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.CompletionException;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Confirms with a region's Raft group that a replica on this store should be created or deleted. A
 * request or the placement driver's metadata is only a reason to check, because either may be
 * wrong. Methods block. Thread-safe.
 */
public final class MembershipVerifier {
    private static final Logger log = LoggerFactory.getLogger(MembershipVerifier.class);

    /** The placement driver rejects a descriptor with more peers. */
    static final int MAX_PEERS = 100;

    private static final int MAX_DESCRIPTOR_BYTES = 16 * 1024;
    private static final long MAX_EPOCH = 1L << 32;
    private static final long MAX_ID = 1L << 62;

    /** Each query opens a connection. */
    private static final int MAX_CONCURRENT_QUERIES = 8;

    /** Shorter than the deadline of a query. */
    private static final long LEADER_CONFIRMATION_SECONDS = 2;

    private final long storeId;
    private final PeerRegistry regions;
    private final MembershipSource otherStores;
    private final Semaphore queries = new Semaphore(MAX_CONCURRENT_QUERIES, true);
    private volatile boolean decommissioning;

    /** Queries the replicas on other stores. */
    public interface MembershipSource {
        /**
         * Returns a store's view of a region. The response has no region if the store has no
         * replica of it, or if the store was removed or replaced.
         *
         * @throws RuntimeException if the store does not respond or cannot provide a view
         */
        GetMembershipResponse membership(long storeId, long regionId);
    }

    public MembershipVerifier(long storeId, PeerRegistry regions, MembershipSource otherStores) {
        this.storeId = storeId;
        this.regions = regions;
        this.otherStores = otherStores;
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
    public GetMembershipResponse describe(long requestStoreId, long regionId) {
        checkStore(requestStoreId);
        regions.checkRunning();
        RegionPeer replica = regions.find(new RegionId(regionId));
        GetMembershipResponse.Builder view = GetMembershipResponse.newBuilder();
        if (replica == null) {
            return view.build();
        }
        // Read in the order in which a new peer passes the stages, so that it cannot be missed.
        Peer joining = replica.joiningPeer();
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
        return view.setRegion(replica.descriptor()).build();
    }

    private static void addLeaderView(RegionPeer leader, GetMembershipResponse.Builder view) {
        try {
            leader.group()
                    .catchUp()
                    .copy()
                    .orTimeout(LEADER_CONFIRMATION_SECONDS, TimeUnit.SECONDS)
                    .join();
            leader.group()
                    .voters()
                    .forEach(voter -> view.addVoters(RegionDescriptors.protoPeer(voter)));
            view.setConfirmedLeader(true);
        } catch (CompletionException | RaftFailure e) {
            log.debug("region {}: leadership was not confirmed", leader.id(), e);
        }
    }

    /**
     * Confirms that a region's leader is adding a peer on this store. If the store has an older
     * replica of the region, also confirms that replica's removal. A peer that is already a member
     * has missed a split, and is created at once.
     *
     * @return the descriptor from which to create the replica, or null if it exists already
     * @throws IllegalArgumentException if the region or the peer is invalid
     * @throws ChangeRejectedException if the group does not confirm the change
     */
    public @Nullable Region confirmAddition(Region region, Peer peer, long leaderStoreId) {
        validate(region, peer);
        RegionPeer existing = regions.find(new RegionId(region.getId()));
        if (existing != null && existing.self().equals(peer)) {
            return null;
        }
        if (region.getEpoch().getVersion() > 1 && region.getPeersList().contains(peer)) {
            createMissing(region.getId(), peer, leaderStoreId);
            return null;
        }
        if (decommissioning) {
            throw new ChangeRejectedException(
                    "store %s accepts no replicas because it is being decommissioned; cancel that first"
                            .formatted(Long.toUnsignedString(storeId)),
                    null);
        }
        GetMembershipResponse view = query(leaderStoreId, region.getId());
        if (view == null
                || !view.getJoining().equals(peer)
                || view.getRegion().getId() != region.getId()) {
            throw new ChangeRejectedException(
                    "store %s has not confirmed that it is adding peer %s to region %s; check that it is reachable from this store"
                            .formatted(
                                    Long.toUnsignedString(leaderStoreId),
                                    Long.toUnsignedString(peer.getId()),
                                    Long.toUnsignedString(region.getId())),
                    null);
        }
        validate(view.getRegion(), peer);
        if (existing != null) {
            confirmRemoval(existing, view.getRegion());
        }
        return view.getRegion();
    }

    private void createMissing(long regionId, Peer peer, long senderStoreId) {
        GetMembershipResponse view = query(senderStoreId, regionId);
        if (view == null
                || view.getRegion().getId() != regionId
                || !view.getRegion().getPeersList().contains(peer)) {
            throw new ChangeRejectedException(
                    "store %s has not confirmed that peer %s is a member"
                            .formatted(
                                    Long.toUnsignedString(senderStoreId),
                                    Long.toUnsignedString(peer.getId())),
                    null);
        }
        validate(view.getRegion(), peer);
        regions.createMissing(view.getRegion(), peer);
    }

    /**
     * Returns whether a replica of {@code hint} confirms that a merge has ended the region of
     * {@code replica}.
     */
    boolean confirmMerged(RegionPeer replica, Region hint) {
        return supersedes(hint, replica)
                && hint.getPeersList().stream()
                        .map(peer -> query(peer.getStoreId(), hint.getId()))
                        .anyMatch(view -> view != null && supersedes(view.getRegion(), replica));
    }

    /** A region keeps its start key for as long as it exists. */
    private static boolean supersedes(Region other, RegionPeer replica) {
        return other.getId() != replica.id().value()
                && RegionEpochs.compareRanges(other, replica.descriptor()) > 0
                && RegionDescriptors.rangeOf(other).contains(replica.range().startInclusive());
    }

    /**
     * Confirms the removal that a request reports.
     *
     * @return a descriptor without the peer, or null if this store does not have the peer
     * @throws IllegalArgumentException if the request is invalid or older than the replica
     * @throws ChangeRejectedException if the group does not confirm the removal
     */
    public @Nullable Region confirmRemoval(Region reported, Peer peer) {
        validate(reported, peer);
        RegionPeer replica = regions.find(new RegionId(reported.getId()));
        if (replica == null || !replica.self().equals(peer)) {
            return null;
        }
        PeerRegistry.checkOmits(reported, peer);
        if (RegionEpochs.comparePeers(reported, replica.descriptor()) < 0) {
            throw new IllegalArgumentException(
                    "conf_version is %d, but the replica of region %s already has %d"
                            .formatted(
                                    reported.getEpoch().getConfVersion(),
                                    replica.id(),
                                    replica.descriptor().getEpoch().getConfVersion()));
        }
        return confirmRemoval(replica, reported);
    }

    /**
     * Confirms that a replica is no longer a member. The evidence must come from a peer in the
     * replica's own configuration, or from a peer that one of those names. The only replica of a
     * region therefore never qualifies.
     *
     * @param hint a descriptor from an untrusted source. Its leader is accepted as evidence only if
     *     the replica has no leader and none of the peers that it knows exists any longer.
     * @return the group's descriptor, without the replica
     * @throws ChangeRejectedException if there is no such evidence
     */
    public Region confirmRemoval(RegionPeer replica, Region hint) {
        Set<Long> seen = new HashSet<>(Set.of(storeId));
        Queue<Long> stores = new ArrayDeque<>();
        enqueue(replica.descriptor().getPeersList(), seen, stores);
        enqueue(
                replica.committedVoters().stream().map(RegionDescriptors::protoPeer).toList(),
                seen,
                stores);
        boolean allGone = !stores.isEmpty();
        while (!stores.isEmpty()) {
            GetMembershipResponse view = query(stores.remove(), replica.id().value());
            allGone &= view != null && !view.hasRegion();
            if (view != null) {
                if (showsRemoval(view, replica)) {
                    return accept(view, replica);
                }
                enqueue(view.getRegion().getPeersList(), seen, stores);
            }
        }
        if (allGone && replica.state().leader() == null) {
            enqueue(hint.getPeersList(), seen, stores);
            for (long store : stores) {
                GetMembershipResponse view = query(store, replica.id().value());
                if (view != null && view.getConfirmedLeader() && showsRemoval(view, replica)) {
                    return accept(view, replica);
                }
            }
        }
        throw new ChangeRejectedException(
                "keeping peer %s of region %s because no other replica confirms its removal"
                        .formatted(Long.toUnsignedString(replica.self().getId()), replica.id()),
                null);
    }

    private static Region accept(GetMembershipResponse evidence, RegionPeer replica) {
        if (evidence.getConfirmedLeader()) {
            replica.markRemovalConfirmed();
        }
        return evidence.getRegion();
    }

    private static void enqueue(List<Peer> peers, Set<Long> seen, Queue<Long> stores) {
        for (Peer peer : peers) {
            if (seen.size() <= 2 * MAX_PEERS && seen.add(peer.getStoreId())) {
                stores.add(peer.getStoreId());
            }
        }
    }

    /**
     * A follower's view counts only if it is newer than the replica's. The current leader's view
     * also counts at the same epoch, which is the case after it has abandoned adding the peer.
     */
    private static boolean showsRemoval(GetMembershipResponse view, RegionPeer replica) {
        Region region = view.getRegion();
        Peer self = replica.self();
        int order = RegionEpochs.comparePeers(region, replica.descriptor());
        return region.getId() == replica.id().value()
                && (order > 0 || (order == 0 && view.getConfirmedLeader()))
                && !region.getPeersList().contains(self)
                && !view.getVotersList().contains(self)
                && !view.getJoining().equals(self);
    }

    /** Returns null if the store provides no view. */
    private @Nullable GetMembershipResponse query(long store, long regionId) {
        queries.acquireUninterruptibly();
        try {
            return otherStores.membership(store, regionId);
        } catch (RuntimeException e) {
            log.debug("membership query to store {} failed", Long.toUnsignedString(store), e);
            return null;
        } finally {
            queries.release();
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
