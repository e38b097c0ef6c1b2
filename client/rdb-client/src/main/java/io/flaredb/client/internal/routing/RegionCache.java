package io.flaredb.client.internal.routing;

import io.flaredb.bytes.Bytes;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * Caches routes by key range. The ranges never overlap.
 *
 * <p>Thread-safe. Reads take no lock; updates are rare and copy the map.
 */
final class RegionCache {
    private volatile NavigableMap<Bytes, Route> byStartKey = Collections.emptyNavigableMap();

    boolean isEmpty() {
        return byStartKey.isEmpty();
    }

    /** Returns the route of the region that contains a key, or null if it is not cached. */
    @Nullable Route find(Bytes key) {
        Map.Entry<Bytes, Route> floor = byStartKey.floorEntry(key);
        return floor != null && floor.getValue().range().contains(key) ? floor.getValue() : null;
    }

    /** Returns the route of a region, or null if it is not cached. */
    @Nullable Route ofRegion(long regionId) {
        for (Route route : byStartKey.values()) {
            if (route.regionId() == regionId) {
                return route;
            }
        }
        return null;
    }

    /**
     * Adds a route and evicts all routes that overlap it.
     *
     * @return false if one of them is newer, in which case nothing changes
     */
    synchronized boolean put(Route route) {
        TreeMap<Bytes, Route> changed = new TreeMap<>(byStartKey);
        boolean added = put(changed, route);
        byStartKey = changed;
        return added;
    }

    /** Calls {@link #put} for each route, copying the map only once. */
    synchronized void putAll(List<Route> routes) {
        TreeMap<Bytes, Route> changed = new TreeMap<>(byStartKey);
        for (Route route : routes) {
            put(changed, route);
        }
        byStartKey = changed;
    }

    private static boolean put(NavigableMap<Bytes, Route> routes, Route route) {
        Bytes start = route.range().startInclusive();
        List<Bytes> replaced = new ArrayList<>();
        Map.Entry<Bytes, Route> cached = routes.floorEntry(start);
        if (cached == null || !cached.getValue().overlaps(route)) {
            cached = routes.higherEntry(start);
        }
        while (cached != null && cached.getValue().overlaps(route)) {
            if (cached.getValue().isNewerThan(route)) {
                return false;
            }
            replaced.add(cached.getKey());
            cached = routes.higherEntry(cached.getKey());
        }
        replaced.forEach(routes::remove);
        routes.put(start, route);
        return true;
    }

    /**
     * Redirects a region to the replacement's store, if the cached route still has the same epoch
     * and store as {@code route}.
     */
    synchronized void replace(Route route, Route replacement) {
        Route cached = byStartKey.get(route.range().startInclusive());
        if (cached != null
                && cached.isSameAs(route)
                && cached.storeId() == route.storeId()
                && cached.storeId() != replacement.storeId()) {
            TreeMap<Bytes, Route> changed = new TreeMap<>(byStartKey);
            changed.put(
                    cached.range().startInclusive(),
                    cached.at(replacement.storeId(), replacement.address()));
            byStartKey = changed;
        }
    }

    /** Evicts a region's route if its epoch is unchanged, regardless of its store. */
    synchronized void remove(Route route) {
        Route cached = byStartKey.get(route.range().startInclusive());
        if (cached != null && cached.isSameAs(route)) {
            TreeMap<Bytes, Route> changed = new TreeMap<>(byStartKey);
            changed.remove(route.range().startInclusive());
            byStartKey = changed;
        }
    }
}
