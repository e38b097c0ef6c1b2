package io.flaredb.client.lease;

import io.flaredb.client.AsyncRawKv;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/** The non-blocking form of {@link Leases}. Its futures behave like those of {@link AsyncRawKv}. */
public interface AsyncLeases {
    /** Grants a lease that this client renews automatically. See {@link Leases#grant}. */
    CompletableFuture<Lease> grant(Duration ttl);

    /** Grants a lease that the caller must renew. See {@link Leases#grantUnmanaged}. */
    CompletableFuture<LeaseId> grantUnmanaged(Duration ttl);

    /** Starts renewing an existing lease automatically. See {@link Leases#keepAlive}. */
    CompletableFuture<Lease> keepAlive(LeaseId id);

    /** Renews a lease once and returns its TTL. See {@link Leases#renew}. */
    CompletableFuture<Duration> renew(LeaseId id);

    /** Ends a lease and deletes its keys. See {@link Leases#revoke}. */
    CompletableFuture<Void> revoke(LeaseId id);

    /** Reads the state and the keys of a lease. See {@link Leases#inspect}. */
    default CompletableFuture<Optional<LeaseInfo>> inspect(LeaseId id) {
        return inspect(id, Integer.MAX_VALUE);
    }

    /** Reads the state and the first keys of a lease. See {@link Leases#inspect(LeaseId, int)}. */
    CompletableFuture<Optional<LeaseInfo>> inspect(LeaseId id, int maxKeys);

    /** Lists one page of the live leases. See {@link Leases#list}. */
    CompletableFuture<List<LeaseSummary>> list(
            @Nullable String owner, @Nullable LeaseId after, int limit);

    /** Lists the live leases whose IDs start with some digits. See {@link Leases#find}. */
    CompletableFuture<List<LeaseSummary>> find(String idPrefix, int limit);

    /** Revokes every lease of a user and returns their number. See {@link Leases#revokeAll}. */
    CompletableFuture<Long> revokeAll(String owner);
}
