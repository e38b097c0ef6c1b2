package io.flaredb.server.placement;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.net.HostAndPort;
import io.flaredb.proto.meta.Store;
import io.flaredb.proto.pd.StoreStatus;
import java.util.List;
import org.junit.jupiter.api.Test;

class StoreAddressCacheTest {
    private final StoreAddressCache cache = new StoreAddressCache();

    private static StoreStatus store(long id, String address) {
        return StoreStatus.newBuilder()
                .setStore(Store.newBuilder().setId(id).setAddress(address))
                .build();
    }

    @Test
    void skipsStoreWithInvalidAddress() {
        cache.update(
                List.of(store(1, "one:1"), store(2, "with_underscore:2"), store(3, "three:3")));

        assertThat(cache.of(1)).isEqualTo(new HostAndPort("one", 1));
        assertThat(cache.of(2)).isNull();
        assertThat(cache.of(3)).isEqualTo(new HostAndPort("three", 3));
    }

    @Test
    void evictsStoreThatNoLongerHasAddress() {
        cache.update(List.of(store(1, "one:1"), store(2, "two:2")));
        cache.update(List.of(store(1, ""), store(2, "one:1")));

        assertThat(cache.of(1)).isNull();
        assertThat(cache.of(2)).isEqualTo(new HostAndPort("one", 1));
    }
}
