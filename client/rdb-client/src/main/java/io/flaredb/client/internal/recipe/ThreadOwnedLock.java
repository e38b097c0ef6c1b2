package io.flaredb.client.internal.recipe;

import io.flaredb.client.CasOperation;
import io.flaredb.client.recipe.DistributedLock;
import io.flaredb.client.recipe.FlareDbLock;
import io.flaredb.client.recipe.HeldLock;
import java.time.Duration;
import java.util.ConcurrentModificationException;
import java.util.Objects;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Condition;
import org.jspecify.annotations.Nullable;

/** Adds ownership and reentrancy to a {@link DistributedLock}. Thread-safe. */
final class ThreadOwnedLock implements FlareDbLock {
    /** 292 years, which the client treats as no timeout. */
    private static final long FOREVER_NANOS = Long.MAX_VALUE;

    private final String name;
    private final DistributedLock distributed;
    private final LocalLockTable table;

    ThreadOwnedLock(String name, DistributedLock distributed, LocalLockTable table) {
        this.name = name;
        this.distributed = distributed;
        this.table = table;
    }

    @Override
    public void lock() {
        acquireUninterruptibly(FOREVER_NANOS);
    }

    @Override
    public void lockInterruptibly() throws InterruptedException {
        acquire(FOREVER_NANOS);
    }

    @Override
    public boolean tryLock() {
        return acquireUninterruptibly(0);
    }

    @Override
    public boolean tryLock(long time, TimeUnit unit) throws InterruptedException {
        return acquire(Math.max(0, unit.toNanos(time)));
    }

    /**
     * Joining an asynchronous request instead could deadlock, because threads that wait for the
     * mutex may occupy the executor that completes it.
     */
    private boolean acquireUninterruptibly(long timeoutNanos) {
        boolean interrupted = false;
        try {
            while (true) {
                try {
                    return acquire(timeoutNanos);
                } catch (InterruptedException e) {
                    interrupted = true;
                }
            }
        } finally {
            if (interrupted) {
                Thread.currentThread().interrupt();
            }
        }
    }

    private boolean acquire(long timeoutNanos) throws InterruptedException {
        long startNanos = System.nanoTime();
        LocalLockTable.LocalLock local = table.retain(name);
        boolean ownsMutex = false;
        boolean acquired = false;
        try {
            ownsMutex = local.mutex.tryLock(timeoutNanos, TimeUnit.NANOSECONDS);

            acquired =
                    ownsMutex && acquireInCluster(local, remainingNanos(timeoutNanos, startNanos));
            return acquired;
        } finally {
            if (!acquired) {
                if (ownsMutex) {
                    local.mutex.unlock();
                }
                table.release(name);
            }
        }
    }

    /** A positive timeout stays positive, because zero would allow the client's whole timeout. */
    private static long remainingNanos(long timeoutNanos, long startNanos) {
        return timeoutNanos == 0 || timeoutNanos == FOREVER_NANOS
                ? timeoutNanos
                : Math.max(1, timeoutNanos - (System.nanoTime() - startNanos));
    }

    private boolean acquireInCluster(LocalLockTable.LocalLock local, long timeoutNanos)
            throws InterruptedException {
        if (local.held == null) {
            local.held = distributed.tryAcquire(Duration.ofNanos(timeoutNanos)).orElse(null);
        } else if (!local.held.isHeld()) {
            // Spring's LockRegistryLeaderInitiator unlocks after an exception, but not after
            // "false".
            throw new ConcurrentModificationException(
                    this + " was lost; unlock it before locking again");
        }
        return local.held != null;
    }

    @Override
    public void unlock() {
        LocalLockTable.LocalLock local = owned();
        try {
            if (local.mutex.getHoldCount() == 1) {
                try (HeldLock held = held()) {
                    local.held = null;
                    if (!held.isHeld()) {
                        throw new ConcurrentModificationException(
                                this + " was lost; another process may have acquired it");
                    }
                }
            }
        } finally {
            local.mutex.unlock();
            table.release(name);
        }
    }

    @Override
    public boolean isHeldByCurrentThread() {
        return table.ownedByCurrentThread(name) != null && held().isHeld();
    }

    @Override
    public long token() {
        return held().token();
    }

    @Override
    public CasOperation guard() {
        return held().guard();
    }

    @Override
    public Condition newCondition() {
        throw new UnsupportedOperationException("a FlareDB lock has no conditions; use a watch");
    }

    private HeldLock held() {
        return Objects.requireNonNull(owned().held);
    }

    private LocalLockTable.LocalLock owned() {
        LocalLockTable.LocalLock local = table.ownedByCurrentThread(name);
        if (local == null) {
            throw new IllegalMonitorStateException("the current thread does not own " + this);
        }
        return local;
    }

    @Override
    public boolean equals(@Nullable Object other) {
        return other instanceof ThreadOwnedLock lock
                && table == lock.table
                && name.equals(lock.name);
    }

    @Override
    public int hashCode() {
        return name.hashCode();
    }

    @Override
    public String toString() {
        return "lock \"" + name + "\"";
    }
}
