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
 * The threads that read: daemons, since an embedded store must not keep its program from ending.
 * Thread-safe.
 */
public final class ReadPool implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(ReadPool.class);

    private final ThreadPoolExecutor threads;
    private final ReadLimits limits;
    private final RequestMemoryBudget waiting;

    public ReadPool(ReadLimits limits) {
        this.limits = limits;
        this.waiting = new RequestMemoryBudget(limits.maxQueuedBytes());
        this.threads =
                new ThreadPoolExecutor(
                        limits.threads(),
                        limits.threads(),
                        0,
                        TimeUnit.SECONDS,
                        new ArrayBlockingQueue<>(limits.maxQueued()),
                        Thread.ofPlatform().daemon().name("read-", 0).factory());
    }

    /** As {@link #submit(Runnable, int)}, with a request of no size. */
    public void submit(Runnable read) {
        submit(read, 0);
    }

    /**
     * Runs a read soon; never blocks.
     *
     * @param requestBytes that are held while it waits
     * @throws RegionException ServerIsBusy, if too many or too much wait already or the pool is
     *     closed
     */
    public void submit(Runnable read, int requestBytes) {
        if (!waiting.tryReserve(requestBytes)) {
            throw RegionErrors.serverIsBusy();
        }
        try {
            threads.execute(() -> {
                waiting.release(requestBytes);
                read.run();
            });
        } catch (RejectedExecutionException | OutOfMemoryError e) { // the latter: of threads
            waiting.release(requestBytes);
            throw RegionErrors.serverIsBusy();
        }
    }

    /**
     * Counts a read that waits for something else than a thread, until it is {@link #release
     * released}.
     *
     * @throws RegionException ServerIsBusy, if too much waits already
     */
    public void reserve(int requestBytes) {
        if (!waiting.tryReserve(requestBytes)) {
            throw RegionErrors.serverIsBusy();
        }
    }

    public void release(int requestBytes) {
        waiting.release(requestBytes);
    }

    public ReadLimits limits() {
        return limits;
    }

    /**
     * Takes no more and answers what was accepted, for so long at most: what has not begun by then
     * is dropped, what has goes on.
     */
    public void drain(Duration limit) {
        threads.shutdown();
        try {
            if (!threads.awaitTermination(limit.toNanos(), TimeUnit.NANOSECONDS)) {
                log.warn("reads that have not begun {} after the stop began are dropped", limit);
                threads.getQueue().clear();
            }
        } catch (InterruptedException e) {
            threads.getQueue().clear();
            Thread.currentThread().interrupt();
        }
    }

    /** Answers what was accepted, then stops; an interrupt does not cut that short. */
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
