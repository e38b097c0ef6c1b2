package io.flaredb.rpc.time;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.random.RandomGenerator;

/**
 * The source of a server's threads, timers and randomness. The simulation replaces it with one
 * seeded thread in virtual time. All threads are daemon threads. Thread-safe.
 */
public interface TaskScheduler {
    /** Real threads, the system's monotonic clock, and secure random numbers. */
    TaskScheduler SYSTEM = new SystemScheduler();

    /** Returns the monotonic time that the timers follow, like {@link System#nanoTime}. */
    long nanoTime();

    RandomGenerator random();

    /** Returns an executor that starts each task after a delay. The tasks must not block. */
    Executor delayedExecutor(Duration delay);

    /** Completes a future with a value unless it is done within a timeout, and returns it. */
    <T> CompletableFuture<T> completeOnTimeout(
            CompletableFuture<T> future, T value, Duration timeout);

    /** Creates an executor with one thread, like a {@link io.flaredb.runtime.TickExecutor}. */
    ScheduledExecutorService newSerialExecutor(String name);

    /** Creates a pool whose idle threads end. It rejects a task if {@code maxQueued} wait. */
    ThreadPoolExecutor newPool(String name, int threads, int maxQueued);

    /**
     * Returns an executor that starts a virtual thread per task. The caller bounds their number.
     */
    Executor virtualThreads(String name);

    /**
     * Like {@link #virtualThreads}, for tasks that must not wait for a free carrier, or would pin
     * one: with long native calls, or by loading many classes. Pinned carriers can deadlock JDK 25.
     * Beyond 32 concurrent tasks of one executor, or if no thread can start, it uses virtual
     * threads.
     */
    Executor platformThreads(String name);
}
