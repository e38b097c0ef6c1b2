package io.flaredb.rpc.time;

import io.flaredb.runtime.TickExecutor;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.Semaphore;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.random.RandomGenerator;

/** The {@link TaskScheduler} of a real process. */
final class SystemScheduler implements TaskScheduler {
    private static final long KEEP_ALIVE_SECONDS = 20;
    static final int MAX_PLATFORM_THREADS = 32;

    private final RandomGenerator random = new SecureRandom();

    @Override
    public long nanoTime() {
        return System.nanoTime();
    }

    @Override
    public RandomGenerator random() {
        return random;
    }

    @Override
    public Executor delayedExecutor(Duration delay) {
        return CompletableFuture.delayedExecutor(delay.toNanos(), TimeUnit.NANOSECONDS);
    }

    @Override
    public <T> CompletableFuture<T> completeOnTimeout(
            CompletableFuture<T> future, T value, Duration timeout) {
        return future.completeOnTimeout(value, timeout.toNanos(), TimeUnit.NANOSECONDS);
    }

    @Override
    public ScheduledExecutorService newSerialExecutor(String name) {
        return new TickExecutor(name);
    }

    @Override
    public ThreadPoolExecutor newPool(String name, int threads, int maxQueued) {
        var pool =
                new ThreadPoolExecutor(
                        threads,
                        threads,
                        KEEP_ALIVE_SECONDS,
                        TimeUnit.SECONDS,
                        new ArrayBlockingQueue<>(maxQueued),
                        Thread.ofPlatform().daemon().name(name + "-", 0).factory());
        pool.allowCoreThreadTimeOut(true);
        return pool;
    }

    @Override
    public Executor virtualThreads(String name) {
        return task -> Thread.ofVirtual().name(name).start(task);
    }

    @Override
    public Executor platformThreads(String name) {
        Semaphore free = new Semaphore(MAX_PLATFORM_THREADS);
        return task -> {
            if (!tryStart(name, task, free)) {
                virtualThreads(name).execute(task);
            }
        };
    }

    private static boolean tryStart(String name, Runnable task, Semaphore free) {
        if (!free.tryAcquire()) {
            return false;
        }
        try {
            Thread.ofPlatform()
                    .daemon()
                    .name(name)
                    .start(() -> {
                        try {
                            task.run();
                        } finally {
                            free.release();
                        }
                    });
            return true;
        } catch (OutOfMemoryError noThread) {
            free.release();
            return false;
        }
    }
}
