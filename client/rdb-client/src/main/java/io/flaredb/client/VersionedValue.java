package io.flaredb.client;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.lease.LeaseId;
import java.time.Duration;
import java.util.Optional;

/**
 * The version and value of a key in the CAS key space.
 *
 * @param version unsigned, and 0 only for a transaction's own write. Pass it as the expected
 *     version to {@link CasKv#put(Bytes, long, Bytes)}.
 * @param value may be empty
 * @param ttl the time that remained until the key's expiry when it was read, if it has a TTL
 * @param lease the lease to which the key is attached, if any
 */
public record VersionedValue(
        long version, Bytes value, Optional<Duration> ttl, Optional<LeaseId> lease) {
    /** Creates a value that does not expire. */
    public VersionedValue(long version, Bytes value) {
        this(version, value, Optional.empty(), Optional.empty());
    }
}
