package io.flaredb.server.apply;

import io.flaredb.bytes.KeyRange;
import io.flaredb.kv.apply.KvStateMachine;
import io.flaredb.storage.DataCorruptionException;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.StorageEngine;
import io.flaredb.storage.snapshot.RegionChecksum;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.Semaphore;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;

/**
 * Computes checksums of a store's replicas, {@value #AT_ONCE} at a time: each reads all records of
 * a region in a thread of its own and keeps the past as of its moment. More are refused and not
 * queued, since the moment of one that waited would have passed. Nothing that is replicated depends
 * on what comes of one. Thread-safe.
 */
public final class ChecksumWorker implements AutoCloseable {
    private static final int AT_ONCE = 2;

    private final Computing computing;
    private final Consumer<Throwable> onFatal;
    private final Semaphore free = new Semaphore(AT_ONCE);
    private volatile boolean closed;

    /** See {@link io.flaredb.storage.engine.ReplicaStorage#checksum}. */
    interface Computing {
        CompletableFuture<RegionChecksum> digest(
                RegionId region, KeyRange range, BooleanSupplier cancelled, Executor executor);
    }

    /**
     * @param onFatal told of damaged records
     */
    public ChecksumWorker(StorageEngine engine, Consumer<Throwable> onFatal) {
        this(
                (region, range, cancelled, executor) ->
                        engine.replicas()
                                .checksum(
                                        region,
                                        range,
                                        KvStateMachine.CANONICALIZER,
                                        cancelled,
                                        executor),
                onFatal);
    }

    ChecksumWorker(Computing computing, Consumer<Throwable> onFatal) {
        this.computing = computing;
        this.onFatal = onFatal;
    }

    /**
     * Returns once the moment is fixed.
     *
     * @return fails with a {@link ConsistencyCheckException}, or with what reading has met
     */
    CompletableFuture<RegionChecksum> start(RegionId region, KeyRange range) {
        if (closed) {
            return CompletableFuture.failedFuture(stopping());
        }
        if (!free.tryAcquire()) {
            return CompletableFuture.failedFuture(
                    new ConsistencyCheckException(
                            "the store looks at " + AT_ONCE + " replicas already: try again"));
        }
        CompletableFuture<RegionChecksum> result = new CompletableFuture<>();
        computed(region, range)
                .whenComplete((digest, failure) -> {
                    free.release(); // before anybody hears of the result
                    if (failure == null) {
                        result.complete(digest);
                    } else {
                        result.completeExceptionally(
                                failure instanceof CancellationException ? stopping() : failure);
                    }
                    if (failure instanceof DataCorruptionException) {
                        onFatal.accept(failure);
                    }
                });
        return result;
    }

    private CompletableFuture<RegionChecksum> computed(RegionId region, KeyRange range) {
        try {
            return computing.digest(
                    region,
                    range,
                    () -> closed,
                    task -> Thread.ofPlatform().daemon().name("region-check").start(task));
        } catch (RuntimeException | Error e) { // no thread to be had: no reason to stop applying
            return CompletableFuture.failedFuture(new ConsistencyCheckException(e.toString()));
        }
    }

    private static ConsistencyCheckException stopping() {
        return new ConsistencyCheckException("the store is stopping");
    }

    /** Cuts short what is being computed, without waiting for it; starts no more. */
    @Override
    public void close() {
        closed = true;
    }
}
