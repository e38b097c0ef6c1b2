package io.flaredb.raft;

import io.flaredb.net.HostAndPort;
import org.jspecify.annotations.Nullable;

/**
 * Resolves store IDs to network addresses. It is called for outgoing Raft messages, so it must be
 * thread-safe and must not block.
 */
public interface StoreAddresses {
    /** Returns the store's address, or null if it is currently unknown. */
    @Nullable HostAndPort of(long storeId);
}
