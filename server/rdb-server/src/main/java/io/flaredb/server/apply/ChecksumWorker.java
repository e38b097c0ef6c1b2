package io.flaredb.server.apply;

import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.apply.KvStateMachine;
import io.flaredb.net.flow.Futures;
import io.flaredb.rpc.time.TaskScheduler;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.snapshot.RegionChecksum;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;

/**
 * Computes replica checksums for consistency checks, at most {@value #MAX_CONCURRENT} at a time.
 * Each computation scans a storage snapshot of the region on its own thread. Further checks are
 * rejected instead of queued, because the snapshot must be taken at the check's log index.
 * Replicated state never depends on a result. Thread-safe.
 */
public final class ChecksumWorker implements AutoCloseable {
    /** Leaves room for an operator's checks beside the background checks of several stores. */
    static final int MAX_CONCURRENT = 8;

    /** The average rate of the background checks, as in CockroachDB. */
    private static final long BYTES_PER_SECOND = 8 << 20;

    private final ChecksumFunction function;
    private final Executor threads;
    private final Consumer<Throwable> onFatal;
    private final Semaphore permits = new Semaphore(MAX_CONCURRENT);
    private final TaskScheduler scheduler;
    private final AtomicLong pauseEndNanos;
    private volatile boolean closed;

    /** See {@link io.flaredb.storage.engine.RegionExporter#checksum}. */
    interface ChecksumFunction {
        CompletableFuture<RegionChecksum> compute(
                RegionId region, KeyRange range, BooleanSupplier cancelled, Executor executor);
    }

    /**
     * Creates a worker.
     *
     * @param onFatal called if a computation detects corruption
     */
    public ChecksumWorker(
            TaskScheduler scheduler, StorageEngine engine, Consumer<Throwable> onFatal) {
        this(
                scheduler,
                (region, range, cancelled, executor) ->
                        engine.exporter()
                                .checksum(
                                        region,
                                        range,
                                        KvStateMachine.CANONICALIZER,
                                        cancelled,
                                        executor),
                onFatal);
    }

    ChecksumWorker(
            TaskScheduler scheduler, ChecksumFunction function, Consumer<Throwable> onFatal) {
        this.function = function;
        this.scheduler = scheduler;
        this.pauseEndNanos = new AtomicLong(scheduler.nanoTime());
        this.threads = scheduler.platformThreads("region-checksum");
        this.onFatal = onFatal;
    }

    /**
     * Starts a computation, and returns as soon as its snapshot has been taken.
     *
     * @return fails with a {@link ConsistencyCheckException} or with the read error
     */
    CompletableFuture<RegionChecksum> start(RegionId region, KeyRange range) {
        if (closed) {
            return CompletableFuture.failedFuture(shutdownError());
        }
        if (!permits.tryAcquire()) {
            return CompletableFuture.failedFuture(
                    new ConsistencyCheckException(
                            "the store is already running "
                                    + MAX_CONCURRENT
                                    + " consistency checks; retry later"));
        }
        CompletableFuture<RegionChecksum> result = new CompletableFuture<>();
        tryCompute(region, range)
                .whenComplete((checksum, failure) -> {
                    if (failure == null) {
                        pauseAfter(checksum.sizeBytes());
                    }
                    permits.release(); // before the result becomes visible
                    boolean isCancelled = failure instanceof CancellationException;
                    Futures.complete(result, checksum, isCancelled ? shutdownError() : failure);
                    if (failure instanceof DataCorruptionException) {
                        onFatal.accept(failure);
                    }
                });
        return result;
    }

    private void pauseAfter(long bytes) {
        long endNanos = scheduler.nanoTime() + (long) (1e9 * bytes / BYTES_PER_SECOND);
        pauseEndNanos.updateAndGet(current -> endNanos - current > 0 ? endNanos : current);
    }

    /**
     * Returns whether a background check may start. A computation runs at full speed, so that its
     * storage snapshot is short-lived, and a pause in proportion to its size follows.
     */
    public boolean isBelowRateLimit() {
        return permits.availablePermits() == MAX_CONCURRENT
                && scheduler.nanoTime() - pauseEndNanos.get() >= 0;
    }

    private CompletableFuture<RegionChecksum> tryCompute(RegionId region, KeyRange range) {
        try {
            return function.compute(region, range, () -> closed, threads);
        } catch (RuntimeException | Error e) { // failing to start a thread must not stop apply
            return CompletableFuture.failedFuture(new ConsistencyCheckException(e.toString()));
        }
    }

    private static ConsistencyCheckException shutdownError() {
        return new ConsistencyCheckException("the store is stopping");
    }

    /** Cancels running computations without waiting for them, and rejects new ones. */
    @Override
    public void close() {
        closed = true;
    }
}
