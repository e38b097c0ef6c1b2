package io.flaredb.server.readsnapshot;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.flaredb.raft.group.RaftGroup.Consistency;
import io.flaredb.server.control.ChangeRejectedException;
import io.flaredb.server.region.LeaderTenure;
import io.flaredb.server.region.RegionPeer;
import io.micrometer.core.instrument.Timer;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;

/**
 * One pause of a region's writes. It starts at most once, and ends when the coordinator resumes the
 * writes or stops extending it. Thread-safe.
 */
final class WriteHold {
    static final Duration TIMEOUT = Duration.ofMillis(250);

    private static final int MAX_DOUBLINGS = 2;

    private enum State {
        PREPARED,
        HOLDING,
        RESUMED,
        INTERRUPTED
    }

    private final long id = ThreadLocalRandom.current().nextLong();
    private final long attempt;
    private final long timeoutNanos;
    private final LeaderTenure tenure;
    private final ScheduledExecutorService scheduler;
    private final Timer pauses;
    private final CompletableFuture<Void> drained = new CompletableFuture<>();

    @GuardedBy("this")
    private State state = State.PREPARED;

    @GuardedBy("this")
    private long startNanos;

    @GuardedBy("this")
    private long extendedNanos;

    WriteHold(
            long attempt,
            Duration timeout,
            LeaderTenure tenure,
            ScheduledExecutorService scheduler,
            Timer pauses) {
        this.attempt = attempt;
        this.timeoutNanos = timeout.toNanos();
        this.tenure = tenure;
        this.scheduler = scheduler;
        this.pauses = pauses;
    }

    /**
     * Returns the timeout of a hold. It grows after failures, so that an overloaded cluster can
     * still be backed up.
     */
    static Duration timeoutAfter(int failedCuts) {
        return TIMEOUT.multipliedBy(1L << Math.clamp(failedCuts, 0, MAX_DOUBLINGS));
    }

    long id() {
        return id;
    }

    long attempt() {
        return attempt;
    }

    LeaderTenure tenure() {
        return tenure;
    }

    /** Starts or extends the hold. The future completes when the earlier writes have finished. */
    synchronized CompletableFuture<Void> hold() {
        extendedNanos = System.nanoTime();
        if (state == State.PREPARED) {
            scheduleTimeout(timeoutNanos);
            state = State.HOLDING;
            startNanos = extendedNanos;
            var _ =
                    tenure.peer()
                            .proposer()
                            .barrier()
                            .close()
                            .thenRun(() -> drained.complete(null));
        }
        check(State.HOLDING);
        return drained;
    }

    private void scheduleTimeout(long nanos) {
        var _ = scheduler.schedule(this::onTimeout, nanos, TimeUnit.NANOSECONDS);
    }

    private synchronized void onTimeout() {
        long remainingNanos = extendedNanos + timeoutNanos - System.nanoTime();
        if (state == State.HOLDING && remainingNanos > 0) {
            scheduleTimeout(remainingNanos);
        } else {
            interrupt();
        }
    }

    /**
     * Ends the hold. The future completes if the region accepted no write from the start of the
     * hold until this call. That needs a quorum, because another leader would not have held its
     * writes.
     */
    CompletableFuture<Void> resume() {
        end(State.RESUMED);
        check(State.RESUMED);
        return tenure.peer().readIndex(Consistency.READ_INDEX).thenRun(() -> check(State.RESUMED));
    }

    /** Ends the hold and fails its attempt, unless the hold has already ended. */
    void interrupt() {
        end(State.INTERRUPTED);
    }

    private synchronized void end(State outcome) {
        if (state == State.PREPARED) {
            state = State.INTERRUPTED;
        } else if (state == State.HOLDING) {
            state = outcome;
            tenure.peer().proposer().barrier().open(scheduler);
            pauses.record(System.nanoTime() - startNanos, TimeUnit.NANOSECONDS);
            drained.completeExceptionally(interrupted(tenure.peer()));
        }
    }

    private synchronized void check(State expected) {
        if (state != expected || !tenure.isCurrent()) {
            throw interrupted(tenure.peer());
        }
    }

    static RuntimeException interrupted(RegionPeer region) {
        return new ChangeRejectedException(
                "the write pause of region " + region.id() + " timed out or its leader changed",
                null);
    }
}
