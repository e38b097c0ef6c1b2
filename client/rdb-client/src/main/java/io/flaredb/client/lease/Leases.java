package io.flaredb.client.lease;

import io.flaredb.client.AccessDeniedException;
import io.flaredb.client.Expiry;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.LeaseEndedException;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.RawKv;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.WriteOutcome;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * Grants, renews and revokes leases. A lease ends when it is revoked or is not renewed within its
 * TTL. The CAS keys that are attached to it with {@link Expiry#lease} are then deleted.
 *
 * <pre>{@code
 * try (Lease lease = db.leases().grant(Duration.ofSeconds(10))) {
 *     lease.onLost(server::stop);
 *     db.typed("services/", Codec.STRING).put("a", address, Expiry.lease(lease.id()));
 *     server.run();
 * }
 * }</pre>
 *
 * <p>Leases are durable and replicated. A lease never expires early, and an ended lease never
 * returns. After an outage of the cluster, it gets a grace period of at least 5 s in which it can
 * be renewed. Only the user that was granted a lease, or a cluster administrator, may renew, revoke
 * or inspect it; other users get {@link AccessDeniedException}. Timeouts, errors, retries,
 * interrupts and thread safety are the same as in {@link RawKv}.
 */
public interface Leases {
    /**
     * Grants a lease that this client renews automatically. The errors of {@link #grantUnmanaged}
     * apply.
     */
    Lease grant(Duration ttl);

    /**
     * Grants a lease that the caller must renew, with {@link #renew} or {@link #keepAlive}.
     *
     * @param ttl between 1 second and 10 years, rounded up to milliseconds
     * @throws InvalidRequestException if the TTL is outside these limits
     * @throws RequestRejectedException if the user or the region has too many leases
     * @throws OutcomeUnknownException if the outcome is unknown; {@code resolve()} then returns
     *     {@link WriteOutcome.LeaseGranted} or {@link WriteOutcome.NotApplied}. A lease that is not
     *     renewed expires, so the caller may also just grant another one.
     */
    LeaseId grantUnmanaged(Duration ttl);

    /**
     * Renews an existing lease now, and automatically from then on.
     *
     * @throws LeaseEndedException if the lease has ended
     */
    Lease keepAlive(LeaseId id);

    /**
     * Renews a lease once. A renewal that fails with any other exception may still have extended
     * the lease, and is safe to retry.
     *
     * @return the lease's TTL. The lease lasts at least this long from the start of the call,
     *     unless it is revoked.
     * @throws LeaseEndedException if the lease has ended
     */
    Duration renew(LeaseId id);

    /**
     * Ends a lease and deletes its keys. The keys are gone when this method returns, but each
     * region deletes its keys separately. A region that is unavailable deletes them when it
     * recovers; this method then fails with {@link OutcomeUnknownException}.
     *
     * @throws LeaseEndedException if the lease had already ended; its keys are then gone too
     * @throws OutcomeUnknownException if the outcome is unknown; {@code resolve()} then returns
     *     {@link WriteOutcome.Written} if this call ended the lease, or {@link
     *     WriteOutcome.NotApplied}
     */
    void revoke(LeaseId id);

    /** Returns the state and the keys of a lease, or an empty result if the lease has ended. */
    default Optional<LeaseInfo> inspect(LeaseId id) {
        return inspect(id, Integer.MAX_VALUE);
    }

    /**
     * Like {@link #inspect(LeaseId)}, but returns only the first keys, which bounds the memory for
     * a large lease.
     *
     * @param maxKeys 0 or more
     */
    Optional<LeaseInfo> inspect(LeaseId id, int maxKeys);

    /**
     * Lists live leases in the order of their IDs. Only a cluster administrator may call this
     * method. The listing is not a snapshot, and each of its requests gets the full timeout.
     *
     * @param owner the name of a user, which may have been deleted; empty for the leases that were
     *     granted without authentication; null for all leases
     * @param after the last ID of the previous page, or null for the first page
     * @param limit between 1 and 10,000. Only the last page has fewer leases.
     */
    List<LeaseSummary> list(@Nullable String owner, @Nullable LeaseId after, int limit);

    /**
     * Like {@link #list}, for the leases whose IDs start with some digits. It reads only the
     * regions that can store them.
     *
     * @param idPrefix 1 to 32 hexadecimal digits
     */
    List<LeaseSummary> find(String idPrefix, int limit);

    /**
     * Revokes every lease of a user, like {@link #revoke}. Only a cluster administrator may call
     * this method. It is not atomic, and may miss a lease that is granted meanwhile. Each
     * revocation gets the full timeout.
     *
     * @param owner the name of a user, which may have been deleted; empty for the leases that were
     *     granted without authentication
     * @return the number of leases that this call has ended
     * @throws OutcomeUnknownException if only some leases may have been revoked; {@code resolve()}
     *     then revokes the others and returns {@link WriteOutcome.Written}
     */
    long revokeAll(String owner);

    /** Returns the non-blocking form of this interface. */
    AsyncLeases async();
}
