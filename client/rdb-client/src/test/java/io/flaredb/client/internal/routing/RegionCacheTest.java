package io.flaredb.client.internal.routing;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.scripted.ScriptedPlacementDriver;
import io.flaredb.net.HostAndPort;
import org.junit.jupiter.api.Test;

class RegionCacheTest {
    private final RegionCache cache = new RegionCache();

    private static Route route(long id, String start, String end, long epochVersion) {
        var wire = ScriptedPlacementDriver.route(id, start, end, epochVersion, 1, "127.0.0.1:1");
        return Route.of(77, wire.getRegion(), 1, new HostAndPort("127.0.0.1", 1));
    }

    private static Bytes key(String text) {
        return Bytes.utf8(text);
    }

    @Test
    void findsTheRegionThatHoldsAKey() {
        Route low = route(1, "", "m", 1);
        Route high = route(2, "p", "", 1);
        cache.put(low);
        cache.put(high);

        assertThat(cache.find(key("a"))).isEqualTo(low);
        assertThat(cache.find(Bytes.EMPTY)).isEqualTo(low);
        assertThat(cache.find(key("m"))).isNull();
        assertThat(cache.find(key("oo"))).isNull();
        assertThat(cache.find(key("p"))).isEqualTo(high);
        assertThat(cache.find(key("zz"))).isEqualTo(high);
    }

    @Test
    void replacesRegionWithHalvesOfSplit() {
        cache.put(route(1, "", "", 1));
        cache.put(route(2, "m", "", 2));

        assertThat(cache.find(key("a"))).isNull(); // evicted
        cache.put(route(1, "", "m", 2));
        assertThat(cache.find(key("a"))).isEqualTo(route(1, "", "m", 2));
        assertThat(cache.find(key("z"))).isEqualTo(route(2, "m", "", 2));
    }

    @Test
    void keepsNewerRoute() {
        Route half = route(1, "", "m", 2);
        cache.put(half);
        cache.put(route(1, "", "", 1));

        assertThat(cache.find(key("a"))).isEqualTo(half);
        assertThat(cache.find(key("z"))).isNull();
    }

    @Test
    void replacesHalvesWithMergedRegion() {
        cache.put(route(1, "", "m", 2));
        cache.put(route(2, "m", "", 2));
        Route merged = route(1, "", "", 3);
        cache.put(merged);

        assertThat(cache.find(key("a"))).isEqualTo(merged);
        assertThat(cache.find(key("z"))).isEqualTo(merged);
    }

    @Test
    void removesRouteOnlyIfEpochMatches() {
        Route old = route(1, "", "", 1);
        Route current = route(1, "", "", 2);
        cache.put(old);
        cache.put(current);
        cache.remove(old);

        assertThat(cache.find(key("a"))).isEqualTo(current);
        cache.remove(current);
        assertThat(cache.find(key("a"))).isNull();
    }

    @Test
    void replacesRouteOnlyIfStoreMatches() {
        Route first = route(1, "", "", 1);
        Route second = first.at(2, new HostAndPort("127.0.0.1", 2));
        Route third = first.at(3, new HostAndPort("127.0.0.1", 3));
        cache.put(first);
        cache.replace(first, second);
        cache.replace(first, third); // the cached store has already changed

        assertThat(cache.find(key("a"))).isEqualTo(second);
        assertThat(cache.ofRegion(1)).isEqualTo(second);
        cache.replace(second.forStaleRead(), third.forStaleRead());
        assertThat(cache.find(key("a"))).isEqualTo(third);
        cache.replace(third, route(1, "", "", 2).at(3, third.address()));
        assertThat(cache.find(key("a"))).isEqualTo(third);
    }
}
