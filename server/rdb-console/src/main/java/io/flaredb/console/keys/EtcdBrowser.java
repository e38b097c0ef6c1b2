package io.flaredb.console.keys;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * Reads an etcd key space and revokes its leases as a user of the console. Methods block, and throw
 * {@link io.flaredb.client.FlareDbException}. Lease IDs are hexadecimal, as in etcdctl.
 */
public interface EtcdBrowser extends KeyTree.KeySource {
    int PAGE_SIZE = 50;

    /** A key. The value is null if it was not read. */
    record Key(
            Bytes key,
            long version,
            long createRevision,
            long modRevision,
            @Nullable ValueExcerpt value,
            @Nullable String lease)
            implements KeyTree.Leaf {}

    /** Consecutive keys, and the first key of the next page if there is one. */
    record KeyListing(List<Key> rows, @Nullable Bytes next) {}

    /** A live lease. */
    record Lease(String id, Duration ttl, Duration remaining, String owner) {}

    /** Consecutive leases, and the ID after which the next page starts if there is one. */
    record LeaseListing(List<Lease> rows, @Nullable String next) {}

    /** A lease and its first keys. */
    record LeaseDetails(Lease lease, List<Bytes> keys, boolean hasMoreKeys) {}

    /** Returns the first page of the keys in a range that the user may read. */
    KeyListing keys(KeyRange range);

    Optional<Key> get(Bytes key);

    /** Lists the user's leases, or all of them for an administrator. No lease has the ID 0. */
    LeaseListing leases(long afterId);

    /** Returns an empty result if the lease has ended. */
    Optional<LeaseDetails> lease(long id);

    /** Ends a lease and deletes its keys. Only its owner and administrators may. */
    void revoke(long id);
}
