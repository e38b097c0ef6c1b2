package io.flaredb.server.admission;

import io.flaredb.server.region.RegionErrors;
import io.flaredb.server.region.RegionException;
import java.time.Duration;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A bounded thread pool for reads that may block on the disk. It uses daemon threads so that an
 * embedded store does not prevent JVM exit. Thread-safe.
 */
public final class ReadPool implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(ReadPool.class);

    private final ThreadPoolExecutor threads;
    private final ReadLimits limits;
    private final RequestMemoryBudget budget;

    public ReadPool(ReadLimits limits) {
        this.limits = limits;
        this.budget = new RequestMemoryBudget(limits.maxQueuedBytes());
        this.threads =
                new ThreadPoolExecutor(
                        limits.threads(),
                        limits.threads(),
                        0,
                        TimeUnit.SECONDS,
                        new ArrayBlockingQueue<>(limits.maxQueued()),
                        Thread.ofPlatform().daemon().name("read-", 0).factory());
    }

    /** Equivalent to {@link #submit(Runnable, int)} with a request size of 0. */
    public void submit(Runnable read) {
        submit(read, 0);
    }

    /**
     * Queues a read. Never blocks.
     *
     * @param requestBytes the memory that the read holds while it is queued
     * @throws RegionException ServerIsBusy, if the queue or memory budget is full or the pool is
     *     closed
     */
    public void submit(Runnable read, int requestBytes) {
        if (!budget.tryReserve(requestBytes)) {
            throw RegionErrors.serverIsBusy();
        }
        try {
            threads.execute(() -> {
                budget.release(requestBytes);
                read.run();
            });
        } catch (RejectedExecutionException | OutOfMemoryError e) { // OOM: cannot create a thread
            budget.release(requestBytes);
            throw RegionErrors.serverIsBusy();
        }
    }

    /**
     * Reserves memory for a read that waits outside the queue, until it is {@link #release
     * released}.
     *
     * @throws RegionException ServerIsBusy, if the memory budget is exhausted
     */
    public void reserve(int requestBytes) {
        if (!budget.tryReserve(requestBytes)) {
            throw RegionErrors.serverIsBusy();
        }
    }

    public void release(int requestBytes) {
        budget.release(requestBytes);
    }

    /**
     * Returns 0 if no read is waiting for a thread. Otherwise returns a positive number that
     * changes whenever a read completes.
     */
    public long backlogPosition() {
        return threads.getQueue().isEmpty() ? 0 : threads.getCompletedTaskCount() + 1;
    }

    public ReadLimits limits() {
        return limits;
    }

    /**
     * Rejects new reads and waits up to {@code timeout} for accepted ones. After the timeout,
     * queued reads are dropped and running reads continue.
     */
    public void drain(Duration timeout) {
        threads.shutdown();
        try {
            if (!threads.awaitTermination(timeout.toNanos(), TimeUnit.NANOSECONDS)) {
                log.warn("dropping reads that are still queued {} after shutdown began", timeout);
                threads.getQueue().clear();
            }
        } catch (InterruptedException e) {
            threads.getQueue().clear();
            Thread.currentThread().interrupt();
        }
    }

    /** Waits uninterruptibly for accepted reads, and stops the threads. */
    @Override
    public void close() {
        threads.shutdown();
        boolean interrupted = false;
        while (!threads.isTerminated()) {
            try {
                threads.awaitTermination(1, TimeUnit.DAYS);
            } catch (InterruptedException e) {
                interrupted = true;
            }
        }
        if (interrupted) {
            Thread.currentThread().interrupt();
        }
    }
}
