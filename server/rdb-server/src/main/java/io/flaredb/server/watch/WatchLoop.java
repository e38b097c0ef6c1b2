package io.flaredb.server.watch;

import com.google.common.util.concurrent.Uninterruptibles;
import java.time.Duration;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Executor;
import java.util.concurrent.locks.LockSupport;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The event loop that serves all native watches of a store, or those of one extension. Its thread
 * starts with the first task. Callers bound the queue: each stream and each region has at most a
 * few tasks in it. Thread-safe.
 */
public final class WatchLoop implements Executor {
    private static final Logger log = LoggerFactory.getLogger(WatchLoop.class);
    private static final int TASKS_PER_ROUND = 1_024;

    private final Queue<Runnable> tasks = new ConcurrentLinkedQueue<>();
    private final LongSupplier round;
    private volatile @Nullable Thread thread; // written under the lock
    private volatile boolean closed; // written under the lock

    /**
     * Creates a loop without a thread.
     *
     * @param round runs after each batch of tasks, and returns the nanoseconds until it must run
     *     again
     */
    public WatchLoop(LongSupplier round) {
        this.round = round;
    }

    /** Queues a task. It is dropped if the loop has been closed. */
    @Override
    public void execute(Runnable task) {
        if (!closed) {
            tasks.add(task);
            Thread running = thread;
            LockSupport.unpark(running == null ? start() : running);
        }
    }

    boolean isStarted() {
        return thread != null;
    }

    private synchronized @Nullable Thread start() {
        if (thread == null && !closed) {
            thread = Thread.ofPlatform().daemon().name("watch-dispatcher").start(this::run);
        }
        return thread;
    }

    private void run() {
        while (!closed) {
            try {
                Runnable task;
                for (int i = 0; i < TASKS_PER_ROUND && (task = tasks.poll()) != null; i++) {
                    task.run();
                }
                long idleNanos = round.getAsLong();
                // A task that waited for a lock may have consumed the permit of close().
                if (tasks.isEmpty() && !closed) {
                    LockSupport.parkNanos(idleNanos);
                }
            } catch (RuntimeException | Error e) {
                log.error("dispatching watch events failed", e);
            }
        }
    }

    /** Stops the thread and waits up to {@code timeout} for it. */
    public void close(Duration timeout) {
        synchronized (this) {
            closed = true;
        }
        Thread running = thread;
        if (running != null) {
            LockSupport.unpark(running);
            Uninterruptibles.joinUninterruptibly(running, timeout);
        }
    }
}
