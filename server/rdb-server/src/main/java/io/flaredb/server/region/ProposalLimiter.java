package io.flaredb.server.region;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.concurrent.Executor;
import org.jspecify.annotations.Nullable;

/**
 * Limits the in-flight log entries of client commands across all regions of a store. Thread-safe.
 *
 * <p>A region that is the store's sole writer proposes immediately. When several regions are
 * receiving writes, all proposals go through a batching executor, even if the store is idle.
 * Otherwise the first region in a message would get a disk sync to itself, and the other regions
 * would have to wait for it.
 */
final class ProposalLimiter {
    /**
     * Enough to pipeline batching, disk writes and apply. A higher limit would only make batches
     * smaller.
     */
    private static final int MAX_IN_FLIGHT = 4;

    /** The number of consecutive entries after which a region is considered the sole writer. */
    static final int SOLE_WRITER_THRESHOLD = 8;

    private final Executor executor;

    @GuardedBy("this")
    private int inFlight;

    @GuardedBy("this")
    private int deferredCount;

    /** The region that proposed the last entry, or null if there was none. */
    @GuardedBy("this")
    private @Nullable ProposalBatcher<?> latest;

    /** The number of further entries after which {@link #latest} is the sole writer. */
    @GuardedBy("this")
    private int untilSoleWriter;

    /**
     * Creates a limiter.
     *
     * @param executor runs deferred proposals promptly, preferably in batches
     */
    ProposalLimiter(Executor executor) {
        this.executor = executor;
    }

    /** Returns a limiter that shares only the executor with this one. */
    ProposalLimiter withOwnSlots() {
        return new ProposalLimiter(executor);
    }

    /**
     * Acquires a slot if the region is the sole writer, the store is below its limit and no
     * deferred proposal is waiting.
     */
    synchronized boolean tryAcquire(ProposalBatcher<?> region) {
        boolean isSoleWriter = latest == null || (latest == region && untilSoleWriter == 0);
        if (!isSoleWriter || !hasCapacity() || deferredCount > 0) {
            return false;
        }
        acquire(region);
        return true;
    }

    /** Returns whether a region that already has an entry in flight may propose another. */
    synchronized boolean hasCapacity() {
        return inFlight < MAX_IN_FLIGHT;
    }

    /**
     * Defers a proposal that cannot run immediately. It waits for a thread, which may first write
     * and sync other regions' entries, but it never waits for them to commit.
     *
     * @param proposal calls {@link #acquire} for each entry
     */
    void schedule(Runnable proposal) {
        addDeferred(1);
        executor.execute(() -> {
            addDeferred(-1);
            proposal.run();
        });
    }

    private synchronized void addDeferred(int delta) {
        deferredCount += delta;
    }

    synchronized void acquire(ProposalBatcher<?> region) {
        if (latest != null && latest != region) {
            untilSoleWriter = SOLE_WRITER_THRESHOLD;
        }
        untilSoleWriter = Math.max(0, untilSoleWriter - 1);
        latest = region;
        inFlight++;
    }

    synchronized void release() {
        inFlight--;
    }

    synchronized int inFlight() {
        return inFlight;
    }
}
