package io.flaredb.server.region;

import io.flaredb.kv.apply.ApplyResult;
import io.flaredb.net.flow.Futures;
import io.flaredb.runtime.RejectionReason;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Function;
import java.util.function.Supplier;

/**
 * Counts a replica's in-flight proposals, and pauses new ones during a leadership transfer because
 * their outcome would be unknown. Thread-safe.
 */
final class PendingProposals {

    private final RegionPeer region;
    private final AtomicInteger inFlight = new AtomicInteger();
    private final AtomicInteger pauses = new AtomicInteger(); // concurrent transfers
    private volatile CompletableFuture<Void> drained = new CompletableFuture<>();

    PendingProposals(RegionPeer region) {
        this.region = region;
    }

    /**
     * Submits a proposal unless proposals are paused.
     *
     * @param onComplete always runs, before the returned future completes
     * @return fails like {@link RegionPeer#propose}
     */
    <R> CompletableFuture<R> add(
            Supplier<CompletableFuture<ApplyResult>> proposal,
            Runnable onComplete,
            Function<ApplyResult, R> toResult) {
        // Increment before reading pauses. pause() uses the opposite order.
        inFlight.incrementAndGet();
        return submit(proposal)
                .handle((applied, failure) -> {
                    if (inFlight.decrementAndGet() == 0 && pauses.get() > 0) {
                        drained.complete(null);
                    }
                    onComplete.run();
                    if (failure != null) {
                        throw RegionErrors.of(region, failure);
                    }
                    if (applied instanceof ApplyResult.WrongRange) {
                        region.checkNotFrozen();
                        throw RegionErrors.epochNotMatch(region.descriptor());
                    }
                    return toResult.apply(applied);
                });
    }

    private CompletableFuture<ApplyResult> submit(
            Supplier<CompletableFuture<ApplyResult>> proposal) {
        if (pauses.get() > 0) {
            return CompletableFuture.failedFuture(
                    RegionErrors.serverIsBusy(RejectionReason.LEADER_TRANSFER));
        }
        return Futures.started(proposal); // an exception would leak the count
    }

    synchronized CompletableFuture<Void> pause() {
        if (drained.isDone()) {
            drained = new CompletableFuture<>();
        }
        pauses.incrementAndGet();
        if (inFlight.get() == 0) {
            drained.complete(null);
        }
        return drained;
    }

    void resume() {
        pauses.decrementAndGet();
    }

    boolean isEmpty() {
        return inFlight.get() == 0;
    }
}
