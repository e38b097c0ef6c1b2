package io.flaredb.pd.metadata;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.pd.ClusterConfig;
import io.flaredb.proto.pd.RegionRoute;
import io.flaredb.proto.pd.ScheduledStep;
import io.flaredb.rpc.version.ClusterVersion;
import java.util.Collection;
import java.util.List;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.TreeMap;
import java.util.UUID;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * An immutable snapshot of the placement driver's store and region metadata.
 *
 * <p>Readers need no lock. A change copies the affected map, except for the routes, which share
 * their structure.
 *
 * @param nextStoreId the next store ID to allocate, unsigned
 * @param nextPeerId the next peer ID to allocate, unsigned; greater than every peer ID ever used
 * @param stores the stores by ID, in unsigned order
 * @param regions the routes by start key, without store addresses; empty before bootstrap
 * @param config the cluster's settings
 * @param steps the scheduler steps in flight, by region ID in unsigned order
 * @param members the members of the placement driver
 * @param recovery the state of unsafe region recoveries
 * @param clusterVersion the version that every store and member supports; it never decreases
 */
public record ClusterState(
        long nextStoreId,
        long nextPeerId,
        NavigableMap<Long, StoreRecord> stores,
        RouteTable regions,
        ClusterConfig config,
        NavigableMap<Long, ScheduledStep> steps,
        MemberList members,
        RecoveryState recovery,
        int clusterVersion) {

    /** Creates a state with default settings, no steps in flight and no members. */
    public ClusterState(
            long nextStoreId,
            long nextPeerId,
            NavigableMap<Long, StoreRecord> stores,
            NavigableMap<Bytes, RegionRoute> regions) {
        this(
                nextStoreId,
                nextPeerId,
                stores,
                RouteTable.of(regions.values()),
                ClusterConfig.getDefaultInstance(),
                new TreeMap<>(Long::compareUnsigned),
                MemberList.EMPTY,
                RecoveryState.NONE,
                ClusterVersion.LATEST);
    }

    /** Returns whether the initial regions have been created. */
    public boolean isBootstrapped() {
        return !regions.isEmpty();
    }

    public @Nullable StoreRecord storeOf(UUID uuid) {
        return first(stores.values().stream().filter(store -> store.uuid().equals(uuid)));
    }

    public @Nullable StoreRecord storeAt(String address) {
        return first(stores.values().stream().filter(store -> store.address().equals(address)));
    }

    /** Returns the stored route with this region's ID. */
    public @Nullable RegionRoute findRoute(Region region) {
        return regions.find(region.getId());
    }

    /** Returns whether this ID was allocated to a store that has since been removed. */
    public boolean wasRemoved(long storeId) {
        return storeId != 0
                && !stores.containsKey(storeId)
                && Long.compareUnsigned(storeId, nextStoreId) < 0;
    }

    /**
     * Returns the store that finally receives a replaced store's peers, or null if there is none. A
     * successor may itself have been replaced.
     */
    public @Nullable StoreRecord successorOf(long storeId) {
        StoreRecord found = null;
        StoreRecord store = stores.get(storeId);
        // Terminates: registration clears replacedBy, so there is no cycle.
        while (store != null && store.replacedBy() != 0) {
            found = stores.get(store.replacedBy());
            store = found;
        }
        return found;
    }

    /** Returns the regions that have a peer on the store, in key order. */
    public Stream<Region> regionsOn(long storeId) {
        return regions.values().stream()
                .map(RegionRoute::getRegion)
                .filter(region ->
                        region.getPeersList().stream()
                                .anyMatch(peer -> peer.getStoreId() == storeId));
    }

    public @Nullable RegionRoute regionOf(Bytes key) {
        RegionRoute floor = regions.floor(key);
        return floor != null && rangeOf(floor.getRegion()).contains(key) ? floor : null;
    }

    /** Returns the regions that overlap the range, in key order. */
    public Stream<RegionRoute> regionsIn(KeyRange range) {
        if (range.isEmpty()) {
            return Stream.empty();
        }
        return regions.from(range.startInclusive())
                .dropWhile(route -> rangeOf(route.getRegion()).intersect(range).isEmpty())
                .takeWhile(route -> !rangeOf(route.getRegion()).intersect(range).isEmpty());
    }

    public ClusterState withStore(StoreRecord store) {
        NavigableMap<Long, StoreRecord> changed = new TreeMap<>(stores);
        changed.put(store.id(), store);
        boolean isNew = store.id() == nextStoreId;
        return new ClusterState(
                isNew ? nextStoreId + 1 : nextStoreId,
                nextPeerId,
                changed,
                regions,
                config,
                steps,
                members,
                recovery,
                clusterVersion);
    }

    /** Removes a store. Its ID is never reused. */
    public ClusterState withoutStore(long id) {
        NavigableMap<Long, StoreRecord> changed = new TreeMap<>(stores);
        changed.remove(id);
        return new ClusterState(
                nextStoreId,
                nextPeerId,
                changed,
                regions,
                config,
                steps,
                members,
                recovery,
                clusterVersion);
    }

    public ClusterState withRegion(RegionRoute route) {
        RouteTable changed = regions.with(route);
        return new ClusterState(
                nextStoreId,
                nextPeerIdAfter(nextPeerId, List.of(route)),
                stores,
                changed,
                config,
                steps,
                members,
                recovery,
                clusterVersion);
    }

    public ClusterState withoutRegion(RegionRoute route) {
        RouteTable changed = regions.without(route.getRegion().getId());
        return new ClusterState(
                nextStoreId,
                nextPeerId,
                stores,
                changed,
                config,
                steps,
                members,
                recovery,
                clusterVersion);
    }

    public ClusterState withInitialRegions(List<RegionRoute> routes) {
        RouteTable first = RouteTable.of(routes);
        return new ClusterState(
                nextStoreId,
                nextPeerIdAfter(nextPeerId, routes),
                stores,
                first,
                config,
                steps,
                members,
                recovery,
                clusterVersion);
    }

    /** Allocates a peer ID: the returned state's {@link #nextPeerId} minus one. */
    public ClusterState withPeerIdAllocated() {
        return new ClusterState(
                nextStoreId,
                nextPeerId + 1,
                stores,
                regions,
                config,
                steps,
                members,
                recovery,
                clusterVersion);
    }

    public ClusterState withConfig(ClusterConfig changed) {
        return new ClusterState(
                nextStoreId,
                nextPeerId,
                stores,
                regions,
                changed,
                steps,
                members,
                recovery,
                clusterVersion);
    }

    /** Replaces all steps in flight. */
    public ClusterState withSteps(NavigableMap<Long, ScheduledStep> changed) {
        return new ClusterState(
                nextStoreId,
                nextPeerId,
                stores,
                regions,
                config,
                changed,
                members,
                recovery,
                clusterVersion);
    }

    public ClusterState withRecovery(RecoveryState changed) {
        return new ClusterState(
                nextStoreId,
                nextPeerId,
                stores,
                regions,
                config,
                steps,
                members,
                changed,
                clusterVersion);
    }

    public ClusterState withClusterVersion(int raised) {
        return new ClusterState(
                nextStoreId, nextPeerId, stores, regions, config, steps, members, recovery, raised);
    }

    public ClusterState withMembers(MemberList changed) {
        return new ClusterState(
                nextStoreId,
                nextPeerId,
                stores,
                regions,
                config,
                steps,
                changed,
                recovery,
                clusterVersion);
    }

    /**
     * Returns the smallest ID that is at least {@code nextPeerId} and greater than every peer ID in
     * the routes.
     */
    public static long nextPeerIdAfter(long nextPeerId, Collection<RegionRoute> routes) {
        long next = nextPeerId;
        for (RegionRoute route : routes) {
            for (Peer peer : route.getRegion().getPeersList()) {
                if (Long.compareUnsigned(peer.getId(), next) >= 0) {
                    next = peer.getId() + 1;
                }
            }
        }
        return next;
    }

    public static Bytes startOf(RegionRoute route) {
        return rangeOf(route.getRegion()).startInclusive();
    }

    public static KeyRange rangeOf(Region region) {
        return new KeyRange(
                Bytes.wrap(region.getStartKey().toByteArray()),
                Bytes.wrap(region.getEndKey().toByteArray()));
    }

    private static <T> @Nullable T first(Stream<T> stream) {
        Optional<T> found = stream.findFirst();
        return found.isPresent() ? found.get() : null;
    }
}
