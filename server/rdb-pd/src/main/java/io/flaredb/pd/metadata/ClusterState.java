package io.flaredb.pd.metadata;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.pd.PlacementDriverException;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.pd.ClusterConfig;
import io.flaredb.proto.pd.RegionRoute;
import io.flaredb.proto.pd.ScheduledStep;
import io.flaredb.storage.RawEntry;
import java.util.Collection;
import java.util.List;
import java.util.NavigableMap;
import java.util.UUID;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * An immutable snapshot of the placement driver's store and region metadata.
 *
 * <p>Readers need no lock. States share their maps, so the maps are read-only. A change copies only
 * the maps that it touches, and the routes share their structure.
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
 * @param policy the users and roles
 * @param lastBackupMillis when the last backup was completed, in milliseconds since 1970, or 0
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
        int clusterVersion,
        PolicyState policy,
        long lastBackupMillis) {

    /** Returns whether the initial regions have been created. */
    public boolean isBootstrapped() {
        return !regions.isEmpty();
    }

    public @Nullable StoreRecord storeOf(UUID uuid) {
        return stores.values().stream()
                .filter(store -> store.uuid().equals(uuid))
                .findFirst()
                .orElse(null);
    }

    public @Nullable StoreRecord storeAt(String address) {
        return stores.values().stream()
                .filter(store -> store.address().equals(address))
                .findFirst()
                .orElse(null);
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
        return regions.stream()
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

    /**
     * Returns the state that results from committing entries of {@link MetadataCodec}. The leader
     * and its followers both derive their state this way, so the two cannot differ.
     *
     * @throws IllegalStateException if an entry has an unknown key or a malformed value
     */
    public ClusterState after(List<RawEntry> records) {
        if (records.isEmpty()) {
            return this;
        }
        MetadataCodec.StateBuilder next = new MetadataCodec.StateBuilder(this);
        records.forEach(next::add);
        return next.build();
    }

    /**
     * Returns a registered store.
     *
     * @throws PlacementDriverException.NotFound if there is none with this ID
     */
    public StoreRecord requireStore(long id) {
        StoreRecord store = stores.get(id);
        if (store == null) {
            throw new PlacementDriverException.NotFound(
                    "no store %s is registered".formatted(Long.toUnsignedString(id)));
        }
        return store;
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
}
