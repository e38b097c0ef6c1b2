package io.flaredb.client.lease;

import io.flaredb.bytes.Bytes;
import java.time.Duration;
import java.util.List;

/**
 * The state of a live lease, as returned by {@link Leases#inspect}.
 *
 * @param ttl the TTL with which the lease was granted
 * @param remaining the time until the lease expires unless it is renewed. This is no guarantee to
 *     the holder, because a renewal in flight can end a grace period; use {@link Lease#remaining}.
 * @param owner the user that was granted the lease, or an empty string without authentication
 * @param keys the attached keys that the caller may read, in key order
 */
public record LeaseInfo(
        LeaseId id, Duration ttl, Duration remaining, String owner, List<Bytes> keys) {
    public LeaseInfo {
        keys = List.copyOf(keys);
    }
}
