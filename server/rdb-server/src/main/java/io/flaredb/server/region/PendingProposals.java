package io.flaredb.server.region;

import io.flaredb.runtime.RejectionReason;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * Counts a replica's in-flight proposals, and pauses new ones during a leadership transfer because
 * their outcome would be unknown. Thread-safe.
 */
final class PendingProposals {
    private final AtomicInteger inFlight = new AtomicInteger();
    private final AtomicInteger pauses = new AtomicInteger(); // concurrent transfers
    private volatile CompletableFuture<Void> drained = new CompletableFuture<>();

    /** Counts a proposal until {@link #end}, or throws ServerIsBusy while proposals are paused. */
    void begin() {
        inFlight.incrementAndGet(); // before reading pauses; pause() uses the opposite order
        if (pauses.get() > 0) {
            end();
            throw RegionErrors.serverIsBusy(RejectionReason.LEADER_TRANSFER);
        }
    }

    void end() {
        if (inFlight.decrementAndGet() == 0 && pauses.get() > 0) {
            drained.complete(null);
        }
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
