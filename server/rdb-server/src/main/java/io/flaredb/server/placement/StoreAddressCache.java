package io.flaredb.server.placement;

import io.flaredb.net.HostAndPort;
import io.flaredb.proto.pd.StoreStatus;
import io.flaredb.raft.StoreAddresses;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Caches the store addresses that the placement driver last returned. Thread-safe. */
public final class StoreAddressCache implements StoreAddresses {
    private static final Logger log = LoggerFactory.getLogger(StoreAddressCache.class);

    private volatile Map<Long, HostAndPort> addresses = Map.of();
    private final Map<Long, String> invalidAddresses = new ConcurrentHashMap<>(); // already logged

    /** Replaces the cached addresses. Invalid addresses are logged and skipped. */
    public void update(List<StoreStatus> stores) {
        Map<Long, HostAndPort> next = new HashMap<>();
        for (StoreStatus status : stores) {
            String address = status.getStore().getAddress();
            if (!address.isEmpty()) { // an embedded store has no address
                put(next, status.getStore().getId(), address);
            }
        }
        addresses = Map.copyOf(next);
    }

    private void put(Map<Long, HostAndPort> next, long storeId, String address) {
        try {
            next.put(storeId, HostAndPort.parse(address));
        } catch (IllegalArgumentException e) { // must not affect the other stores
            if (!address.equals(invalidAddresses.put(storeId, address))) {
                log.warn(
                        "store {} is unreachable until it is restarted with a valid address: {}",
                        Long.toUnsignedString(storeId),
                        e.getMessage());
            }
        }
    }

    @Override
    public @Nullable HostAndPort of(long storeId) {
        return addresses.get(storeId);
    }
}
