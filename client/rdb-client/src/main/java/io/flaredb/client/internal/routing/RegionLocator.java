package io.flaredb.client.internal.routing;

import com.google.common.primitives.Longs;
import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.AccessDeniedException;
import io.flaredb.client.internal.pd.PlacementClient;
import io.flaredb.client.internal.retry.AttemptTimeouts;
import io.flaredb.client.internal.retry.OutageBackoff;
import io.flaredb.client.internal.retry.RetryableException;
import io.flaredb.client.internal.retry.SingleFlight;
import io.flaredb.client.internal.spi.KvMessageMapper;
import io.flaredb.net.HostAndPort;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.meta.Peer;
import io.flaredb.proto.meta.Region;
import io.flaredb.proto.meta.Store;
import io.flaredb.proto.pd.RegionRoute;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Chooses the store for each request, and updates the cached routes from the stores' responses.
 * Thread-safe.
 *
 * <p>A cached route is used without contacting the placement driver. If its store does not respond,
 * or is not the leader and names no other leader, the next attempt goes to the next replica.
 * Eventually a replica becomes the leader or redirects to it. Meanwhile the route is refreshed in
 * the background, because regions and addresses may also have changed. The leader that the
 * placement driver reports is ignored while its store is suspect, or if it is known not to be the
 * leader in that term.
 */
public final class RegionLocator {

    private static final Duration MAX_LOOKUP_TIMEOUT = AttemptTimeouts.LOOKUP.multipliedBy(8);
    private static final long REFRESH_INTERVAL_NANOS = TimeUnit.MILLISECONDS.toNanos(20);

    private final PlacementClient placement;
    private final StoreHealth health;
    private final StaleLeaderFilter leaderFilter = new StaleLeaderFilter();
    private final RegionCache cache = new RegionCache();

    /**
     * Supplies the routes that are missing from the cache, or null if the placement driver does.
     */
    private final @Nullable RegionLocator source;

    private final Map<Long, HostAndPort> stores;

    /**
     * The parse error by store ID, for addresses that were registered before they were validated.
     */
    private final Map<Long, String> addressErrors;

    private final AtomicInteger roundRobin = new AtomicInteger();
    private final AtomicLong refreshedNanos =
            new AtomicLong(System.nanoTime() - REFRESH_INTERVAL_NANOS);

    // One lookup at a time for all keys, because thousands of operations miss the cache together
    // when a region moves.
    private final SingleFlight<Route> lookups = new SingleFlight<>();

    private final AtomicBoolean prefetching =
            new AtomicBoolean(); // whether a prefetch is in flight

    /** The permanent failure of the last lookup, or null if there was none. */
    private volatile @Nullable RuntimeException lookupFailure;

    /**
     * Twice the duration of recent lookups. With a fixed timeout, none would succeed at a slow PD.
     */
    private volatile Duration lookupTimeout = AttemptTimeouts.LOOKUP;

    /** The first lookup includes the handshakes, which are slow if many clients start together. */
    private volatile boolean isFirstLookup = true;

    private final OutageBackoff refreshBackoff = new OutageBackoff();
    private volatile long refreshDelayNanos;

    public RegionLocator(PlacementClient placement, StoreHealth health) {
        this(placement, health, null);
    }

    private RegionLocator(
            PlacementClient placement, StoreHealth health, @Nullable RegionLocator source) {
        this.placement = placement;
        this.health = health;
        this.source = source;
        this.stores = source == null ? new ConcurrentHashMap<>() : source.stores;
        this.addressErrors = source == null ? new ConcurrentHashMap<>() : source.addressErrors;
    }

    /**
     * Returns a locator that copies each route from this one at its first use, and then tracks the
     * leader by itself. The timeouts of this locator's requests therefore do not divert its
     * requests.
     */
    public RegionLocator fork(StoreHealth ownHealth) {
        return new RegionLocator(placement, ownHealth, this);
    }

    /** Returns the cached route for a key, or null if there is none. */
    public @Nullable Route cachedRoute(Bytes key) {
        Route route = cache.find(key);
        if (route == null && source != null) {
            Route known = source.cache.find(key);
            route = known != null && cache.put(known) ? known : null;
        }
        return route == null ? null : preferred(route);
    }

    /** Returns whether requests for the region of a route now go to another store. */
    public boolean hasMoved(Route route) {
        Route current = cachedRoute(route.range().startInclusive());
        return current != null && current.isSameAs(route) && current.storeId() != route.storeId();
    }

    /**
     * Returns the route that {@link #find} would return immediately, or null if it needs a lookup
     * or would fail.
     */
    public @Nullable Route findCached(Bytes key) {
        Route route = cachedRoute(key);
        return route != null && permanentFailure(route) == null ? route : null;
    }

    /**
     * Makes one attempt to find the route for a key. Transient failures are {@link
     * RetryableException}s.
     */
    public CompletableFuture<Route> find(Bytes key, Deadline deadline) {
        Route route = cachedRoute(key);
        if (route != null) {
            return checkUsable(route);
        }
        return source == null
                ? lookUp(key, deadline)
                : source.find(key, deadline).thenCompose(known -> adopt(known, key, deadline));
    }

    /**
     * Copies a route of the source, unless this locator knows a newer one that overlaps it. A route
     * outside the cache could not follow its leader, so the key is then looked up again.
     */
    private CompletableFuture<Route> adopt(Route known, Bytes key, Deadline deadline) {
        return cache.put(known)
                ? CompletableFuture.completedFuture(preferred(known))
                : lookUp(key, deadline);
    }

    /**
     * Makes one attempt to find the route of a region. Transient failures are {@link
     * RetryableException}s.
     */
    public CompletableFuture<Route> findRegion(long regionId, Deadline deadline) {
        Route route = cache.ofRegion(regionId);
        return route == null
                ? placement
                        .routeOfRegion(regionId, lookupDeadline(deadline))
                        .thenApply(this::cacheRoute)
                : checkUsable(preferred(route));
    }

    /**
     * Makes one attempt to find a listed region, also if the caller has no route to it because its
     * boundaries are hidden. Falls back to the region of its start key if it no longer exists.
     */
    public CompletableFuture<Route> findListed(long regionId, Bytes start, Deadline deadline) {
        return find(start, deadline)
                .thenCompose(route ->
                        route.regionId() == regionId
                                ? CompletableFuture.completedFuture(route)
                                : placement
                                        .listedRegion(regionId, lookupDeadline(deadline))
                                        .thenApply(listed ->
                                                listed.map(this::withoutKeys).orElse(route)));
    }

    /** Returns a route with an empty range, so that its errors change no cached route. */
    private Route withoutKeys(RegionRoute listed) {
        ByteString key = ByteString.copyFrom(new byte[1]);
        RegionRoute.Builder empty = listed.toBuilder();
        empty.getRegionBuilder().setStartKey(key).setEndKey(key);
        return route(empty.build());
    }

    /** Accepts even a route to a suspect store, unless the last lookup failed permanently. */
    private CompletableFuture<Route> checkUsable(Route route) {
        RuntimeException failure = permanentFailure(route);
        return failure != null
                ? CompletableFuture.failedFuture(failure)
                : CompletableFuture.completedFuture(route);
    }

    private @Nullable RuntimeException permanentFailure(Route route) {
        RuntimeException failure = lookupFailure;
        return failure != null && isSuspect(route) ? failure : null;
    }

    /** Chooses a replica for a stale read in round-robin order, skipping suspect stores. */
    public Route anyReplica(Route route) {
        List<Peer> peers = route.region().getPeersList();
        int offset = roundRobin.getAndIncrement();
        Route chosen = route;
        for (int i = 0; i < peers.size(); i++) {
            Peer peer = peers.get(Math.floorMod(offset + i, peers.size()));
            HostAndPort address = stores.get(peer.getStoreId());
            if (address != null && !health.isSuspect(peer.getStoreId(), route.regionId())) {
                chosen = route.at(peer.getStoreId(), address);
                break;
            }
        }
        return chosen.forStaleRead();
    }

    /** Makes one attempt to find the route to a specific replica, which need not be the leader. */
    public CompletableFuture<Route> replica(Region region, long storeId, Deadline deadline) {
        HostAndPort address = stores.get(storeId);
        if (address != null) {
            return CompletableFuture.completedFuture(route(region, storeId, address));
        }
        return placement
                .route(KvMessageMapper.toBytes(region.getStartKey()), lookupDeadline(deadline))
                .thenApply(response -> {
                    cacheAddresses(response);
                    HostAndPort found = stores.get(storeId);
                    if (found == null) {
                        throw addressUnknown(storeId);
                    }
                    return route(region, storeId, found);
                });
    }

    private CompletableFuture<Route> lookUp(Bytes key, Deadline deadline) {
        if (deadline.timeoutNanos() < AttemptTimeouts.LOOKUP.toNanos()) {
            // Other operations share the lookup, so a short timeout must end only this one's wait.
            lookups.join(() -> requestRoute(key, Deadline.after(lookupTimeout)));
        }
        return lookups.join(() -> requestRoute(key, deadline), deadline, placement::describeTimeout)
                .thenCompose(found ->
                        found.range().contains(key)
                                ? CompletableFuture.completedFuture(found)
                                : find(key, deadline)); // the shared lookup was for another region
    }

    private CompletableFuture<Route> requestRoute(Bytes key, Deadline deadline) {
        long startNanos = System.nanoTime();
        return placement
                .route(key, lookupDeadline(deadline))
                .thenCompose(response -> cacheAndPrefetch(response, deadline))
                .whenComplete((found, error) -> onLookupComplete(startNanos, error));
    }

    /**
     * Caches a route and prefetches further routes, which many operations may be about to need. The
     * first lookup waits for a prefetch from the start of the key space. A later cache miss
     * prefetches the following regions in the background.
     */
    private CompletableFuture<Route> cacheAndPrefetch(RegionRoute response, Deadline deadline) {
        boolean isFirst = cache.isEmpty();
        boolean wasMissing =
                cache.find(KvMessageMapper.toBytes(response.getRegion().getStartKey())) == null;
        Route found = cacheRoute(response);
        Bytes end = found.range().endExclusive();
        boolean shouldPrefetch =
                isFirst
                        ? !found.range().equals(KeyRange.ALL)
                        : wasMissing && !end.isEmpty() && cache.find(end) == null;
        if (!shouldPrefetch || !prefetching.compareAndSet(false, true)) {
            return CompletableFuture.completedFuture(found);
        }
        CompletableFuture<Route> prefetch =
                placement
                        .routesFrom(
                                isFirst ? Bytes.EMPTY : end,
                                isFirst
                                        ? lookupDeadline(deadline)
                                        : Deadline.after(lookupTimeout(deadline)))
                        .handle((others, failure) -> {
                            prefetching.set(false);
                            if (failure == null) {
                                cache.putAll(others.stream().flatMap(this::routeIfKnown).toList());
                            }
                            return found;
                        });
        return isFirst ? prefetch : CompletableFuture.completedFuture(found);
    }

    private Stream<Route> routeIfKnown(RegionRoute response) {
        try {
            return Stream.of(route(response));
        } catch (RetryableException e) {
            // an operation that needs this route will look it up and get the error
            return Stream.empty();
        }
    }

    private void onLookupComplete(long startNanos, @Nullable Throwable error) {
        long now = System.nanoTime();
        isFirstLookup = false;
        lookupTimeout =
                Duration.ofNanos(
                        Longs.constrainToRange(
                                Math.max(2 * (now - startNanos), lookupTimeout.toNanos() / 2),
                                AttemptTimeouts.LOOKUP.toNanos(),
                                MAX_LOOKUP_TIMEOUT.toNanos()));
        if (error == null) {
            refreshBackoff.onSuccess();
        }
        refreshDelayNanos = error == null ? 0 : refreshBackoff.onFailure(now);
        Throwable cause = error == null ? null : Futures.unwrap(error);
        // A denial is not kept, because it ends when the token is replaced.
        lookupFailure =
                cause instanceof RuntimeException permanent
                                && !(cause instanceof RetryableException)
                                && !(cause instanceof AccessDeniedException)
                        ? permanent
                        : null;
    }

    private Deadline lookupDeadline(Deadline deadline) {
        return deadline.atMost(lookupTimeout(deadline));
    }

    private Duration lookupTimeout(Deadline deadline) {
        Duration timeout = isFirstLookup ? MAX_LOOKUP_TIMEOUT : lookupTimeout;
        return Duration.ofNanos(Math.max(timeout.toNanos(), deadline.minAttemptNanos()));
    }

    /** Reloads a route from the placement driver in the background. */
    public void refresh(Route route) {
        long now = System.nanoTime();
        long previous = refreshedNanos.get();
        if (now - previous < REFRESH_INTERVAL_NANOS + refreshDelayNanos
                || !refreshedNanos.compareAndSet(previous, now)) {
            return; // rate-limited, because many operations fail together
        }
        lookupFailure = null; // the new lookup supersedes it
        lookUp(route.range().startInclusive(), Deadline.after(lookupTimeout))
                // A route from before a revocation can start in a gap, which does not replace it.
                .thenCompose(found ->
                        found.isGap() && route.range().contains(found.range().endExclusive())
                                ? lookUp(
                                        found.range().endExclusive(), Deadline.after(lookupTimeout))
                                : CompletableFuture.completedFuture(found))
                .exceptionally(_ -> route);
    }

    private Route cacheRoute(RegionRoute response) {
        Route route = route(response);
        cache.put(route);
        return route;
    }

    private Route route(RegionRoute response) {
        cacheAddresses(response);
        Region region = response.getRegion();
        if (region.getPeersCount() == 0) {
            throw new RetryableException(
                    "region " + Long.toUnsignedString(region.getId()) + " has no peers");
        }
        long leader = leader(response);
        HostAndPort address = stores.get(leader);
        return address != null
                ? preferred(route(region, leader, address))
                : firstPeer(region, leader);
    }

    /** Returns the store to try first: the reported leader, unless it is stale or suspect. */
    private long leader(RegionRoute response) {
        Region region = response.getRegion();
        long reported = response.hasLeader() ? response.getLeader().getStoreId() : 0;
        if (reported != 0
                && leaderFilter.accept(region.getId(), reported, response.getTerm())
                && !health.isSuspect(reported, region.getId())) {
            return reported;
        }
        Route previous =
                region.getId() == 0 // all gaps have this ID
                        ? cache.find(KvMessageMapper.toBytes(region.getStartKey()))
                        : cache.ofRegion(region.getId());
        if (previous != null && previous.isPeer(region) && !isSuspect(previous)) {
            return previous.storeId();
        }
        return reported != 0 ? reported : region.getPeers(0).getStoreId();
    }

    /**
     * Falls back to another peer if the leader has no address, for example because it is still
     * starting.
     */
    private Route firstPeer(Region region, long leader) {
        for (Peer peer : region.getPeersList()) {
            HostAndPort address = stores.get(peer.getStoreId());
            if (address != null) {
                return preferred(route(region, peer.getStoreId(), address));
            }
        }
        throw addressUnknown(leader);
    }

    private Route route(Region region, long storeId, HostAndPort address) {
        return Route.of(placement.cachedClusterId(), region, storeId, address);
    }

    private RetryableException addressUnknown(long storeId) {
        String store = "store " + Long.toUnsignedString(storeId);
        String addressError = addressErrors.get(storeId);
        return new RetryableException(
                addressError == null
                        ? "the address of " + store + " is not known to the " + placement.name()
                        : placement.name()
                                + " returned an invalid address for "
                                + store
                                + ": "
                                + addressError);
    }

    private void cacheAddresses(RegionRoute response) {
        for (Store store : response.getStoresList()) {
            if (store.getAddress().isEmpty()) {
                // The store is embedded, or another store now uses its address.
                stores.remove(store.getId());
                addressErrors.remove(store.getId());
            } else {
                cacheAddress(store.getId(), store.getAddress());
            }
        }
    }

    private void cacheAddress(long storeId, String address) {
        try {
            stores.put(storeId, HostAndPort.parseReachable(address));
            addressErrors.remove(storeId);
        } catch (IllegalArgumentException malformed) { // the other stores remain usable
            stores.remove(storeId);
            addressErrors.put(storeId, String.valueOf(malformed.getMessage()));
        }
    }

    /** Returns whether a replica has failed recently. */
    public boolean isSuspect(long storeId, long regionId) {
        return health.isSuspect(storeId, regionId);
    }

    private boolean isSuspect(Route route) {
        return health.isSuspect(route.storeId(), route.regionId());
    }

    /** Returns the route or, if its store is suspect, the route to the next healthy replica. */
    private Route preferred(Route route) {
        return isSuspect(route) ? next(route, false) : route;
    }

    /**
     * Returns the route to the next healthy replica in the peer list, or the same route if there is
     * none.
     *
     * @param allowSuspect whether to fall back to a suspect replica
     */
    private Route next(Route route, boolean allowSuspect) {
        List<Peer> peers = route.region().getPeersList();
        int index = 0;
        while (index < peers.size() && peers.get(index).getStoreId() != route.storeId()) {
            index++;
        }
        @Nullable Route suspect = null;
        for (int i = 1; i <= peers.size(); i++) {
            long storeId = peers.get((index + i) % peers.size()).getStoreId();
            HostAndPort address = stores.get(storeId);
            if (address != null && storeId != route.storeId()) {
                Route other = route.at(storeId, address);
                if (!isSuspect(other)) {
                    return other;
                }
                suspect = suspect == null ? other : suspect;
            }
        }
        return allowSuspect && suspect != null ? suspect : route;
    }

    /** Moves to the next replica because the store did not respond or does not know the leader. */
    public void switchReplica(Route route) {
        leaderFilter.markStale(route.regionId(), route.storeId());
        cache.replace(route, next(route, isSuspect(route)));
        refresh(route);
    }

    /** Evicts an incorrect route. */
    public void invalidate(Route route) {
        cache.remove(route);
        if (source != null) {
            source.invalidate(route);
        }
    }

    /**
     * Handles a NotLeader error.
     *
     * @param storeId the store of the reported leader, or 0 if it is unknown
     * @return whether to retry at that store immediately
     */
    public boolean onNotLeader(Route route, long storeId) {
        HostAndPort address = stores.get(storeId); // null for 0
        if (address == null
                || storeId == route.storeId()
                || health.isSuspect(storeId, route.regionId())) {
            switchReplica(route);
            return false;
        }
        leaderFilter.markStale(route.regionId(), route.storeId());
        cache.replace(route, route.at(storeId, address));
        return true;
    }

    /**
     * Handles an EpochNotMatch error by caching the store's current regions.
     *
     * @return whether they included newer metadata
     */
    public boolean onEpochNotMatch(Route requested, List<Region> current) {
        boolean updated = cacheSuccessors(requested, current);
        if (!updated) {
            refresh(requested);
        }
        return updated;
    }

    /**
     * Caches those of a store's regions that supersede a route.
     *
     * @return whether there were any
     */
    public boolean cacheSuccessors(Route requested, List<Region> current) {
        boolean superseded = false;
        List<Route> unknown = new ArrayList<>();
        for (Region region : current) {
            Route route = route(region, requested.storeId(), requested.address());
            if (!route.overlaps(requested) || !route.isNewerThan(requested)) {
                continue;
            }
            superseded = true;
            Route cached = cache.find(route.range().startInclusive());
            if (cached == null) {
                unknown.add(route);
            } else if (route.isNewerThan(cached)) {
                // The responding store may have served a stale read, or led the other region of a
                // merge.
                boolean knowsLeader =
                        requested.isStaleRead() || cached.regionId() != requested.regionId();
                unknown.add(
                        knowsLeader && cached.isPeer(region)
                                ? route.at(cached.storeId(), cached.address())
                                : route);
            }
        }
        if (!unknown.isEmpty()) {
            cache.putAll(unknown);
        }
        return superseded;
    }
}
