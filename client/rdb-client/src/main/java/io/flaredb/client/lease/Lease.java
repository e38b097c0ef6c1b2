package io.flaredb.client.lease;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;

/**
 * A lease that the client renews automatically until the lease is closed, abandoned or lost.
 *
 * <p>The client counts the lease's validity from the time at which it sent the last successful
 * renewal. The holder therefore considers the lease lost before the cluster can expire it. It
 * learns of a revocation by another client with the next renewal, within a third of the TTL.
 */
public interface Lease extends AutoCloseable {
    LeaseId id();

    /** Returns the TTL with which the lease was granted. */
    Duration ttl();

    /**
     * Returns whether the lease is being renewed and cannot have expired. Once false, the result
     * stays false.
     */
    boolean isValid();

    /** Returns how long the lease remains valid if no further renewal succeeds, or zero. */
    Duration remaining();

    /**
     * Registers a callback that runs once, on a thread of the client, when the lease is lost. A
     * lease is lost when the cluster reports that it has ended, when no renewal succeeds in time,
     * or when the client is closed. The callback also runs if the lease is already lost. It does
     * not run after {@link #close} or {@link #abandon} of a valid lease.
     *
     * <p>The callback may block. Callbacks run concurrently, on up to 32 platform threads per
     * client. Further ones run on virtual threads.
     */
    void onLost(Runnable callback);

    /**
     * Stops renewing the lease without revoking it, so that it expires unless another client renews
     * it. A later {@link #close} does nothing. Idempotent.
     */
    void abandon();

    /** Starts {@link #close} without blocking. The future never fails. */
    CompletableFuture<Void> closeAsync();

    /**
     * Stops renewing the lease and revokes it, which deletes its keys. The revocation has the
     * timeout of the client or view that has returned this lease. If it fails, the lease expires
     * instead; call {@link Leases#revoke} to see such a failure. Idempotent.
     */
    @Override
    void close();
}
