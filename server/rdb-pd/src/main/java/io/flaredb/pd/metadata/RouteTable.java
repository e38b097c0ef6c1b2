package io.flaredb.pd.metadata;

import com.google.common.collect.Iterators;
import com.google.common.collect.Streams;
import io.flaredb.bytes.Bytes;
import io.flaredb.proto.pd.RegionRoute;
import java.util.AbstractCollection;
import java.util.Iterator;
import java.util.Map;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The routes in key order, indexed by start key and by region ID. It is immutable. A change takes
 * logarithmic time.
 */
public final class RouteTable extends AbstractCollection<RegionRoute> {
    static final RouteTable EMPTY =
            new RouteTable(new PersistentTree<>(), new PersistentTree<>(), 0);

    private final PersistentTree<Bytes, RegionRoute> byStart;
    private final PersistentTree<Long, RegionRoute> byId;
    private final int size;

    private RouteTable(
            PersistentTree<Bytes, RegionRoute> byStart,
            PersistentTree<Long, RegionRoute> byId,
            int size) {
        this.byStart = byStart;
        this.byId = byId;
        this.size = size;
    }

    public @Nullable RegionRoute find(long regionId) {
        return byId.get(regionId);
    }

    /** Returns the last route that starts at or before the key. */
    @Nullable RegionRoute floor(Bytes key) {
        return byStart.floorValue(key);
    }

    /**
     * Returns the routes in key order, beginning with the {@link #floor} of the key if there is
     * one.
     */
    Stream<RegionRoute> from(Bytes key) {
        RegionRoute first = floor(key);
        return Streams.stream(
                        byStart.entriesFrom(first == null ? key : ClusterState.startOf(first)))
                .map(Map.Entry::getValue);
    }

    /** Adds a route in place of those with the same ID or the same start key. */
    RouteTable with(RegionRoute route) {
        long id = route.getRegion().getId();
        Bytes start = ClusterState.startOf(route);
        RouteTable rest = without(id);
        RegionRoute displaced = rest.byStart.get(start);
        if (displaced != null) {
            rest = rest.without(displaced.getRegion().getId());
        }
        return new RouteTable(
                rest.byStart.with(start, route), rest.byId.with(id, route), rest.size + 1);
    }

    RouteTable without(long regionId) {
        RegionRoute route = find(regionId);
        return route == null
                ? this
                : new RouteTable(
                        byStart.without(ClusterState.startOf(route)),
                        byId.without(regionId),
                        size - 1);
    }

    @Override
    public Iterator<RegionRoute> iterator() {
        return Iterators.transform(byStart.entriesFrom(Bytes.EMPTY), Map.Entry::getValue);
    }

    @Override
    public int size() {
        return size;
    }
}
