package io.flaredb.server.region;

import io.flaredb.bytes.Bytes;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.proto.kv.RegionError;
import io.flaredb.proto.meta.Region;
import io.flaredb.raft.group.RaftGroup;
import io.flaredb.storage.RegionId;
import java.util.LinkedHashSet;
import java.util.Set;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Finds the peer that a request addresses and rejects misrouted requests. A store serves requests
 * before it has joined a cluster; until then it has no regions. Thread-safe.
 */
public final class RegionRouter {
    private final LongSupplier clusterId;
    private final Supplier<@Nullable PeerRegistry> peers;

    /**
     * Creates the service.
     *
     * @param clusterId supplies the store's cluster ID, or 0 if it has never joined a cluster
     * @param peers supplies the store's peers, or null until it has joined
     */
    public RegionRouter(LongSupplier clusterId, Supplier<@Nullable PeerRegistry> peers) {
        this.clusterId = clusterId;
        this.peers = peers;
    }

    /**
     * Returns this store's peer of a region, regardless of its role and epoch.
     *
     * @throws RegionException ClusterMismatch or RegionNotFound
     */
    public RegionPeer replica(RegionContext target) {
        checkCluster(target.getClusterId());
        RegionPeer peer = find(target.getRegionId());
        if (peer == null) {
            throw RegionErrors.regionNotFound(target.getRegionId());
        }
        return peer;
    }

    /** Returns this store's peer of a region without any check, or null if it has none. */
    public @Nullable RegionPeer find(long regionId) {
        PeerRegistry registry = peers.get();
        return registry == null ? null : registry.find(new RegionId(regionId));
    }

    /** Returns whether this store leads a region, even if its state machine lags. Never blocks. */
    public boolean leads(long regionId) {
        RegionPeer peer = find(regionId);
        return peer != null && peer.isElected();
    }

    /** Returns the region that contains a key, or null if this store does not lead it. */
    public @Nullable RegionPeer findLed(Bytes key) {
        PeerRegistry registry = peers.get();
        return registry == null ? null : registry.findLed(key);
    }

    /**
     * Returns this store's peer of a region if it is the leader and has the requested epoch.
     *
     * @throws RegionException ClusterMismatch, RegionNotFound, NotLeader or EpochNotMatch
     */
    public RegionPeer leader(RegionContext target) {
        RegionPeer peer = replica(target);
        peer.checkIsLeader(); // first, because a lagging follower has a stale epoch
        peer.view().checkEpoch(target.getRegionEpoch());
        return peer;
    }

    /** Like {@link #leader}, but returns the tenure, which has the requested key range. */
    public LeaderTenure tenure(RegionContext target) {
        LeaderTenure tenure = leader(target).requireTenure();
        if (tenure.epochVersion() != target.getRegionEpoch().getVersion()) {
            throw RegionErrors.epochNotMatch(tenure.peer().descriptor());
        }
        return tenure;
    }

    /**
     * Adds this store's regions around a key to an error that a split or merge causes, so that the
     * client needs no lookup.
     */
    public RegionError withCurrentRegions(RegionError error, Bytes key) {
        PeerRegistry registry = peers.get();
        if (registry == null || !(error.hasEpochNotMatch() || error.hasRegionNotFound())) {
            return error;
        }
        Set<Region> current = new LinkedHashSet<>(error.getEpochNotMatch().getCurrentRegionsList());
        registry.all().stream()
                .filter(peer -> peer.range().contains(key))
                .map(RegionPeer::descriptor)
                .forEach(current::add);
        var ends = current.stream().map(Region::getEndKey).filter(end -> !end.isEmpty()).toList();
        registry.all().stream()
                .map(RegionPeer::descriptor)
                .filter(region -> ends.contains(region.getStartKey()))
                .forEach(current::add);
        RegionError.Builder extended = error.toBuilder();
        if (error.hasEpochNotMatch()) {
            extended.getEpochNotMatchBuilder().clearCurrentRegions().addAllCurrentRegions(current);
        } else {
            extended.getRegionNotFoundBuilder().addAllCurrentRegions(current);
        }
        return extended.build();
    }

    /**
     * Checks the cluster ID of an administrative request. Unlike a key-value request, it must have
     * one.
     *
     * @throws RegionException ClusterMismatch
     */
    public void requireCluster(long requestClusterId) {
        if (requestClusterId == 0) {
            throw new IllegalArgumentException(
                    "cluster_id is 0; set it to the ID that the placement driver returns");
        }
        checkCluster(requestClusterId);
    }

    private void checkCluster(long requestClusterId) {
        long own = clusterId.getAsLong();
        if (requestClusterId != 0 && own != 0 && requestClusterId != own) {
            throw RegionErrors.clusterMismatch(own);
        }
    }

    /**
     * Returns whether this store's replica for a key has had no leader for longer than an election
     * takes.
     */
    public boolean hasLostQuorum(Bytes key) {
        PeerRegistry registry = peers.get();
        return registry != null
                && registry.all().stream()
                        .anyMatch(peer ->
                                peer.query(RaftGroup::hasLostQuorum, false)
                                        && peer.range().contains(key));
    }
}
