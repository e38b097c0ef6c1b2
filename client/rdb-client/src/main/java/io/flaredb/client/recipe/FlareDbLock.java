package io.flaredb.client.recipe;

import io.flaredb.client.CasOperation;
import java.util.ConcurrentModificationException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Lock;

/**
 * A reentrant, cluster-wide lock that is owned by one platform or virtual thread. It excludes the
 * {@link DistributedLock} of the same name, and throws its exceptions. It has no conditions.
 * Thread-safe.
 *
 * <p>{@link #lock} and {@link #lockInterruptibly} also wait during an outage. In {@code lock}, an
 * interrupted thread moves to the end of the queue, and returns with its interrupt flag set.
 *
 * <p>The owner loses the lock if the client cannot renew it within its TTL. Reentry then throws
 * {@link ConcurrentModificationException}. The owner must still unlock it, and the client's other
 * threads wait until then. Protect writes with {@link #guard} or {@link #token}.
 */
public interface FlareDbLock extends Lock {
    /**
     * Waits for other holders for at most the given time, like {@link DistributedLock#tryAcquire}.
     * {@link #tryLock()} makes one attempt, within the client's timeout.
     *
     * @return false if the time has elapsed, also while a request was in flight
     * @throws io.flaredb.client.UnavailableException if a request has failed or exceeded the
     *     client's timeout, and the cluster has not recovered when the call ends
     */
    @Override
    boolean tryLock(long time, TimeUnit unit) throws InterruptedException;

    /**
     * Releases one hold. The last one releases the lock in the cluster, even if the thread is
     * interrupted. During an outage, the lock expires after its TTL instead.
     *
     * @throws IllegalMonitorStateException if the thread is not the owner
     * @throws ConcurrentModificationException after releasing the last hold of a lock that the
     *     client knows to be lost, as in Spring Integration's JDBC registry
     */
    @Override
    void unlock();

    /** Returns whether the thread owns the lock and has not lost it. Sends no request. */
    boolean isHeldByCurrentThread();

    /**
     * Returns the {@linkplain HeldLock#token fencing token}, which reentry does not change.
     *
     * @throws IllegalMonitorStateException if the thread is not the owner
     */
    long token();

    /**
     * Returns a {@linkplain HeldLock#guard check} that makes a batch conflict if the lock is lost.
     *
     * @throws IllegalMonitorStateException if the thread is not the owner
     */
    CasOperation guard();
}
