package io.flaredb.client.lease;

import java.time.Duration;

/**
 * A live lease in a listing. {@link Leases#inspect} also returns its keys.
 *
 * @param ttl the TTL with which the lease was granted
 * @param remaining the time until the lease expires unless it is renewed
 * @param owner the user that was granted the lease, or an empty string without authentication
 */
public record LeaseSummary(LeaseId id, Duration ttl, Duration remaining, String owner) {}
