package io.flaredb.client.recipe;

import java.util.concurrent.CompletableFuture;

/**
 * Keeps a CAS key present until it is closed, like Curator's {@code PersistentNode}. Thread-safe.
 *
 * <p>The key is attached to a lease, so it expires if the process dies or its client is closed. The
 * registration renews the lease through any outage, replaces a lease that has ended, and creates
 * the key again after a deletion. It retries every failure.
 *
 * <p>A registration is not exclusive. If another writer replaces the key, the registration leaves
 * that value in place until it is deleted. To change the value without a gap, register the key
 * again and then close the first registration.
 */
public interface Registration extends AutoCloseable {
    /**
     * Returns whether the key is attached to this registration's valid lease, as far as the client
     * knows. The result is false during a long outage, although the key may still exist.
     */
    boolean isRegistered();

    /** Starts {@link #close} without blocking. The future never fails. */
    CompletableFuture<Void> closeAsync();

    /**
     * Deletes the key, unless another registration has replaced it. If the cluster is unavailable,
     * the call returns after the client's timeout, and the key expires instead. Idempotent.
     */
    @Override
    void close();
}
