package io.flaredb.client.recipe;

import io.flaredb.client.CasKv;
import io.flaredb.client.CasOperation;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;

/**
 * One acquisition of a {@link DistributedLock}. The client renews it until it is released or lost.
 * Any thread may release it.
 *
 * <p>A process can pause after it has checked {@link #isHeld}. Protect writes to FlareDB with
 * {@link #guard}, and writes to other systems with {@link #token}.
 */
public interface HeldLock extends AutoCloseable {
    /**
     * Returns the unsigned fencing token, which is greater than that of every earlier holder. A
     * protected resource should reject a token that is lower than the highest that it has seen.
     */
    long token();

    /**
     * Returns a check that makes a {@linkplain CasKv#batch batch} conflict unless this acquisition
     * still holds the lock.
     */
    CasOperation guard();

    /**
     * Returns whether the lock has been neither released nor lost. Sends no request. If renewals
     * fail, the result becomes false before another contender can acquire the lock.
     */
    boolean isHeld();

    /**
     * Returns how long the lock lasts at least if no further renewal or confirmation succeeds, or
     * zero if it is not held. This is normally above half of the TTL. Use it to stop work before
     * the lock is lost.
     */
    Duration remaining();

    /**
     * Registers a callback that runs once if the lock is lost before it is released: its lease has
     * ended or could not be renewed in time, another client has deleted or overwritten its key, the
     * key could not be read for a TTL, or the client was closed. The callback also runs if the lock
     * is already lost.
     *
     * <p>The callback may block. Callbacks run concurrently, on up to 32 platform threads that the
     * client reserves for lost locks. Further ones run on virtual threads.
     */
    void onLost(Runnable callback);

    /**
     * Releases the lock and waits for the response for at most the client's timeout, even if the
     * thread is interrupted. Idempotent, and also frees the resources of a lost lock. Throws no
     * exception: if the cluster is unavailable, the client retries in the background, and the lock
     * expires after its TTL.
     */
    @Override
    void close();

    /** The non-blocking form of {@link #close}. The future never fails. */
    CompletableFuture<Void> closeAsync();
}
