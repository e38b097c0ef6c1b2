package io.flaredb.client.internal.concurrent;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.flaredb.net.flow.Futures;
import io.flaredb.net.flow.Timer;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Queue;
import java.util.concurrent.Executor;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * Runs callbacks that may block on a bounded number of platform threads, which start on demand.
 * Thread-safe.
 *
 * <p>If all threads are blocked, virtual threads also take callbacks from the queue. Virtual
 * threads alone would not do, because the application can occupy their carriers.
 *
 * <p>The callers bound the queue: it has at most one entry per watch, request or registered
 * callback.
 */
public final class CallbackPool implements Executor, AutoCloseable {
    private static final System.Logger LOG = System.getLogger(CallbackPool.class.getName());
    private static final long IDLE_NANOS = TimeUnit.MINUTES.toNanos(1);

    private final String name;
    private final int maxThreads;
    private final Duration stallTimeout;
    private final Timer timer;

    @GuardedBy("this")
    private final Queue<Runnable> queue = new ArrayDeque<>();

    @GuardedBy("this")
    private int threads;

    @GuardedBy("this")
    private int idleThreads;

    @GuardedBy("this")
    private int virtualThreads;

    /**
     * The virtual threads that still wait for a carrier thread. While one waits, all carriers are
     * busy, so the pool starts no further virtual threads.
     */
    @GuardedBy("this")
    private int unstartedVirtualThreads;

    @GuardedBy("this")
    private long finishedCallbacks;

    @GuardedBy("this")
    private boolean stallCheckScheduled;

    @GuardedBy("this")
    private boolean closed;

    /**
     * Creates a pool without threads.
     *
     * @param stallTimeout the concurrency doubles whenever no callback has returned for this long.
     *     Callbacks that send requests therefore do not all start at once. With zero, no callback
     *     waits.
     */
    public CallbackPool(String name, int maxThreads, Duration stallTimeout, Timer timer) {
        this.name = name;
        this.maxThreads = maxThreads;
        this.stallTimeout = stallTimeout;
        this.timer = timer;
    }

    /** Queues a callback, also after {@link #close}. Never runs it on the calling thread. */
    @Override
    public synchronized void execute(Runnable callback) {
        // A thread starts first, so that a failure to start it leaves nothing in the queue.
        boolean hasThread = queue.size() < idleThreads || startThread();
        queue.add(callback);
        if (hasThread) {
            notify();
        } else if (stallTimeout.isZero()) {
            startVirtualThreads(1);
        } else {
            scheduleStallCheck();
        }
    }

    @GuardedBy("this")
    private boolean startThread() {
        if (threads == maxThreads) {
            return false;
        }
        Thread.ofPlatform().daemon().name(name).start(() -> work(false));
        threads++;
        return true;
    }

    @GuardedBy("this")
    private void startVirtualThreads(int count) {
        for (int i = 0; i < count; i++) {
            Thread.startVirtualThread(() -> work(true));
            virtualThreads++;
            unstartedVirtualThreads++;
        }
    }

    @GuardedBy("this")
    private void scheduleStallCheck() {
        if (!stallCheckScheduled && !queue.isEmpty() && !timer.isClosed()) {
            stallCheckScheduled = true;
            long finishedBefore = finishedCallbacks;
            timer.after(stallTimeout.toNanos(), () -> checkForStall(finishedBefore));
        }
    }

    private synchronized void checkForStall(long finishedBefore) {
        stallCheckScheduled = false;
        if (finishedCallbacks == finishedBefore && unstartedVirtualThreads == 0) {
            startVirtualThreads(Math.min(queue.size(), threads + virtualThreads));
        }
        scheduleStallCheck();
    }

    private void work(boolean virtual) {
        for (Runnable callback = first(virtual); callback != null; callback = next(virtual)) {
            try {
                callback.run();
            } catch (Throwable e) { // the other callbacks must still run
                LOG.log(System.Logger.Level.WARNING, "a callback threw an exception", e);
            }
            Thread.interrupted(); // an interrupt must not reach the next callback
        }
    }

    private synchronized @Nullable Runnable first(boolean virtual) {
        if (virtual) {
            unstartedVirtualThreads--;
        }
        return take(virtual);
    }

    private synchronized @Nullable Runnable next(boolean virtual) {
        finishedCallbacks++;
        return take(virtual);
    }

    /** Returns null if the calling thread must exit. */
    @GuardedBy("this")
    private @Nullable Runnable take(boolean virtual) {
        long deadlineNanos = System.nanoTime() + IDLE_NANOS;
        while (queue.isEmpty()) {
            if (virtual) {
                virtualThreads--;
                return null;
            }
            long remainingNanos = deadlineNanos - System.nanoTime();
            if (closed || remainingNanos <= 0) {
                threads--;
                return null;
            }
            idleThreads++;
            try {
                TimeUnit.NANOSECONDS.timedWait(this, remainingNanos);
            } catch (InterruptedException _) {
                // The interrupt was meant for a callback that has returned.
            }
            idleThreads--;
        }
        return queue.remove();
    }

    /**
     * Returns an executor that never blocks its caller, even if the given one blocks or runs tasks
     * directly.
     */
    public Executor relayTo(Executor executor) {
        return executor instanceof ForkJoinPool
                ? executor
                : task -> execute(() -> Futures.dispatch(executor, task));
    }

    /** Returns whether a callback is waiting for a thread. */
    public synchronized boolean hasBacklog() {
        return !queue.isEmpty();
    }

    /** Lets each thread exit as soon as the queue is empty. Does not wait. */
    @Override
    public synchronized void close() {
        closed = true;
        notifyAll();
    }
}
