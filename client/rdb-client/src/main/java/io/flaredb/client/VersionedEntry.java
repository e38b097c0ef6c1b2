package io.flaredb.client;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.lease.LeaseId;
import java.time.Duration;
import java.util.Optional;

/**
 * A key of the CAS key space with its version and value.
 *
 * @param version unsigned, and 0 only for a transaction's own write
 * @param ttl the time that remained until the key's expiry when it was read, if it has a TTL.
 *     {@code Snapshot.scanWithLeaseTtls} also reports that of a lease.
 * @param lease the lease to which the key is attached, if any
 */
public record VersionedEntry(
        Bytes key, long version, Bytes value, Optional<Duration> ttl, Optional<LeaseId> lease) {
    /** Creates an entry that does not expire. */
    public VersionedEntry(Bytes key, long version, Bytes value) {
        this(key, version, value, Optional.empty(), Optional.empty());
    }
}
