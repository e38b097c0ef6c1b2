package io.flaredb.client.routing;

import io.flaredb.bytes.Bytes;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * The routes known so far; their ranges never overlap.
 *
 * <p>Thread-safe: reading takes no lock, changing copies the map, which is seldom.
 */
final class RegionCache {
    private volatile NavigableMap<Bytes, Route> byStartKey = Collections.emptyNavigableMap();

    boolean isEmpty() {
        return byStartKey.isEmpty();
    }

    /** The route of the region that holds {@code key}; null: not known. */
    @Nullable Route find(Bytes key) {
        Map.Entry<Bytes, Route> below = byStartKey.floorEntry(key);
        return below != null && below.getValue().range().contains(key) ? below.getValue() : null;
    }

    /** The route of a region; null: not known. */
    @Nullable Route ofRegion(long regionId) {
        for (Route route : byStartKey.values()) {
            if (route.regionId() == regionId) {
                return route;
            }
        }
        return null;
    }

    /**
     * Takes a route in, in place of all routes that share keys with it, unless one of them is
     * newer.
     */
    void put(Route route) {
        putAll(List.of(route));
    }

    /** {@link #put} of many. */
    synchronized void putAll(List<Route> routes) {
        TreeMap<Bytes, Route> changed = new TreeMap<>(byStartKey);
        for (Route route : routes) {
            put(changed, route);
        }
        byStartKey = changed;
    }

    private static void put(NavigableMap<Bytes, Route> routes, Route route) {
        Bytes start = route.range().startInclusive();
        List<Bytes> replaced = new ArrayList<>();
        Map.Entry<Bytes, Route> known = routes.floorEntry(start);
        if (known == null || !overlap(known.getValue(), route)) {
            known = routes.higherEntry(start);
        }
        while (known != null && overlap(known.getValue(), route)) {
            if (known.getValue().isNewerThan(route)) {
                return;
            }
            replaced.add(known.getKey());
            known = routes.higherEntry(known.getKey());
        }
        replaced.forEach(routes::remove);
        routes.put(start, route);
    }

    private static boolean overlap(Route one, Route other) {
        return !one.range().intersect(other.range()).isEmpty();
    }

    /** Puts a route in place of another to the same store, if that one is still in use. */
    synchronized void replace(Route route, Route by) {
        Route known = byStartKey.get(route.range().startInclusive());
        if (known != null
                && known.isSameAs(route)
                && known.storeId() == route.storeId()
                && known.storeId() != by.storeId()) {
            TreeMap<Bytes, Route> changed = new TreeMap<>(byStartKey);
            changed.put(known.range().startInclusive(), known.at(by.storeId(), by.address()));
            byStartKey = changed;
        }
    }

    /** Forgets a region's route, if it is still the one in use, whichever store it leads to. */
    synchronized void remove(Route route) {
        Route known = byStartKey.get(route.range().startInclusive());
        if (known != null && known.isSameAs(route)) {
            TreeMap<Bytes, Route> changed = new TreeMap<>(byStartKey);
            changed.remove(route.range().startInclusive());
            byStartKey = changed;
        }
    }
}
