package io.flaredb.client.recipe;

import io.flaredb.client.AccessDeniedException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.UnavailableException;
import java.time.Duration;
import java.util.Optional;

/**
 * A lock that at most one caller in the cluster holds at a time.
 *
 * <pre>{@code
 * try (HeldLock held = db.recipes().lock("locks/report").acquire()) {
 *     db.cas().batch(List.of(held.guard(), CasOperation.put(key, value)));
 * }
 * }</pre>
 *
 * <p>Waiters get the lock in order of arrival, so none starves. Waiters that arrive at about the
 * same time get it in any order. A crashed holder or waiter delays the others by at most its TTL.
 *
 * <p>This object holds no resources. Each call is a separate contender, also within one thread: the
 * lock is not reentrant. {@link Recipes#reentrantLock} is.
 */
public interface DistributedLock {
    /**
     * Waits until the caller holds the lock. Retries without a time limit while the cluster is
     * unavailable.
     *
     * @throws InterruptedException if the thread is interrupted; the caller leaves the queue
     * @throws AccessDeniedException if the caller may not read and write the lock's prefix
     * @throws RequestRejectedException if the client is closed, or a store rejects the lease, the
     *     watch or a write
     */
    HeldLock acquire() throws InterruptedException;

    /**
     * Like {@link #acquire}, but waits for other holders for at most the timeout. Requests in
     * flight get another 300 ms, or the client's timeout if that is shorter. With a timeout that is
     * zero or negative, the call makes one attempt, and the client's timeout takes its place.
     *
     * <p>If the cluster responds later than that, the client leaves the queue or releases the lock
     * in the background.
     *
     * @return empty if the lock was not acquired in time, because it was taken or because the
     *     cluster was slow
     * @throws UnavailableException if a request has failed or exceeded the client's timeout, and
     *     the cluster has not recovered when the call ends
     */
    Optional<HeldLock> tryAcquire(Duration timeout) throws InterruptedException;

    /** Returns the non-blocking form of this lock. */
    AsyncDistributedLock async();
}
