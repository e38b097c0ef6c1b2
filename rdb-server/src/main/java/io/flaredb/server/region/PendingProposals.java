package io.flaredb.server.region;

import io.flaredb.kv.apply.ApplyResult;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Function;
import java.util.function.Supplier;

/**
 * A replica's proposals that have no outcome yet. There are none while leadership is handed over:
 * their fate would be unknown. Thread-safe.
 */
final class PendingProposals {
    private static final long QUIET_CHECK_NANOS = 500_000;

    private final RegionPeer region;
    private final AtomicInteger proposed = new AtomicInteger(); // and without an outcome
    private final AtomicInteger handingOver = new AtomicInteger(); // attempts under way

    PendingProposals(RegionPeer region) {
        this.region = region;
    }

    /**
     * Makes a proposal, unless leadership is being handed over.
     *
     * @param whenEnded run in any case, before the result is told
     * @return fails as {@link RegionPeer#propose}
     */
    <R> CompletableFuture<R> add(
            Supplier<CompletableFuture<ApplyResult>> proposal,
            Runnable whenEnded,
            Function<ApplyResult, R> result) {
        proposed.incrementAndGet(); // before looking: who hands over does it the other way round
        return begun(proposal)
                .handle((applied, failure) -> {
                    proposed.decrementAndGet();
                    whenEnded.run();
                    if (failure != null) {
                        throw RegionErrors.of(region, failure);
                    }
                    return result.apply(applied);
                });
    }

    private CompletableFuture<ApplyResult> begun(
            Supplier<CompletableFuture<ApplyResult>> proposal) {
        try {
            return handingOver.get() > 0
                    ? CompletableFuture.failedFuture(RegionErrors.serverIsBusy())
                    : proposal.get();
        } catch (RuntimeException | Error e) { // else it would count for ever
            return CompletableFuture.failedFuture(e);
        }
    }

    /** See {@link RegionPeer#pauseProposals}. */
    void pause(Duration limit) {
        handingOver.incrementAndGet();
        long deadlineNanos = System.nanoTime() + limit.toNanos();
        while (proposed.get() > 0 && System.nanoTime() - deadlineNanos < 0) {
            LockSupport.parkNanos(QUIET_CHECK_NANOS);
        }
    }

    void resume() {
        handingOver.decrementAndGet();
    }
}
