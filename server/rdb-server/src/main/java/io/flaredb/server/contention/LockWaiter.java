package io.flaredb.server.contention;

import io.flaredb.kv.command.Command;
import io.flaredb.kv.transaction.BlockedException;
import io.flaredb.kv.transaction.Footprint;
import io.flaredb.kv.transaction.TransactionTable;
import io.flaredb.net.flow.Futures;
import io.flaredb.rpc.memory.MemoryBudget;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.server.region.RegionErrors;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * A request's place in a {@link RegionWaitQueue}, and the limits of its wait. Its mutable fields
 * are confined to that queue's thread.
 */
public final class LockWaiter {
    /** Lets a transaction that has already been decided release its locks. */
    private static final Duration PARALLEL_WAIT = Duration.ofMillis(20);

    /**
     * The state machine can also block a command for a reason that the lock table does not show.
     * Nothing signals the end of such a reason, so further attempts follow {@link #RETRY_DELAY}.
     */
    private static final int IMMEDIATE_ATTEMPTS = 3;

    private static final Duration RETRY_DELAY = Duration.ofMillis(10);

    /** A rejection needs this fraction of the caller's timeout to arrive in time. */
    private static final int TIMEOUT_MARGIN_DIVISOR = 5;

    /**
     * The keys for which a request waits.
     *
     * @param command null for a read
     */
    record Claim(
            TransactionTable table, Footprint keys, @Nullable Command command, WaitPolicy policy) {}

    private final Claim claim;
    private final WaitingRequest request;
    private final MemoryBudget.Reservation memory;
    private final long maxWaitNanos;
    private final @Nullable Duration timeout; // of the caller
    private final long startNanos;

    private boolean isRunning;
    private boolean isDeferred;
    private boolean isBehindReservation;
    private boolean wasBehindReader;
    private boolean isEndNoted;
    private RejectionReason reason = RejectionReason.KEY_RESERVED; // of the current wait

    /** The end of the last delay that does not count towards the maximum wait. */
    private long delayedUntilNanos;

    private long nextAttemptNanos;
    private int attempts;

    LockWaiter(
            Claim claim,
            WaitingRequest request,
            MemoryBudget.Reservation memory,
            Duration maxWait,
            @Nullable Duration timeout,
            long nowNanos) {
        boolean isParallel = claim.policy().held() == WaitPolicy.HeldLocks.ANY_KEYS;
        this.claim = claim;
        this.request = request;
        this.memory = memory;
        this.maxWaitNanos = (isParallel ? PARALLEL_WAIT : maxWait).toNanos();
        this.timeout = timeout;
        this.startNanos = nowNanos;
        this.delayedUntilNanos = nowNanos;
        this.nextAttemptNanos = nowNanos;
    }

    /**
     * Returns the part of a caller's timeout for which a request may wait. A caller that times out
     * cannot know that its write had no effect, so a rejection must reach it before.
     */
    public static Duration usablePartOf(Duration timeout) {
        return timeout.minus(timeout.dividedBy(TIMEOUT_MARGIN_DIVISOR));
    }

    /** Returns whether the state machine blocks a command if its log entry has done much work. */
    static boolean isDeferrable(@Nullable Command command) {
        return command instanceof Command.CasExpire || command instanceof Command.CasDeleteRange;
    }

    TransactionTable table() {
        return claim.table();
    }

    Footprint keys() {
        return claim.keys();
    }

    @Nullable Command command() {
        return claim.command();
    }

    WaitPolicy policy() {
        return claim.policy();
    }

    long startNanos() {
        return startNanos;
    }

    CompletableFuture<?> outcome() {
        return request.outcome();
    }

    boolean isPrepare() {
        return command() instanceof Command.Prepare;
    }

    /** Returns whether it has made an attempt, and has not been parked since. */
    boolean isRunning() {
        return isRunning;
    }

    boolean isDone() {
        return request.outcome().isDone();
    }

    boolean isWaiting() {
        return !isRunning && !isDone();
    }

    /** Returns whether a full log entry has blocked its last attempt. */
    boolean isDeferred() {
        return isDeferred;
    }

    boolean isBehindReservation() {
        return isBehindReservation;
    }

    /** Readers cannot reserve a write's keys for as long as they have delayed it. */
    boolean isCoolingDown(long nowNanos) {
        return wasBehindReader && !isBehindReservation && nowNanos - coolDownEndNanos() < 0;
    }

    private long coolDownEndNanos() {
        return delayedUntilNanos + (delayedUntilNanos - startNanos);
    }

    /**
     * Ties the reservation of a prepare that has just succeeded to its locks. A pass does this
     * before it grants reads, among which may be the first of the transaction's next run.
     */
    void noteEnd(ReadReservations reservations) {
        if (!isEndNoted && isDone()) {
            isEndNoted = true;
            if (command() instanceof Command.Prepare part && Futures.hasSucceeded(outcome())) {
                reservations.onPrepared(policy().rank(), part.id());
            }
        }
    }

    /** An ended write stays for as long as it keeps reads from reserving its keys. */
    boolean mayLeave(long nowNanos) {
        return isEndNoted && !isBehindReservation && !isCoolingDown(nowNanos);
    }

    /** Also follows a prepare that cannot wait, so that its retry finds the keys free. */
    void checkReservations(ReadReservations reservations, long nowNanos) {
        if (command() == null || !(isWaiting() || isBehindReservation)) {
            return;
        }
        if (isBehindReservation) {
            delayedUntilNanos = nowNanos;
        }
        reservations.revokeOverdue(keys(), policy().rank(), nowNanos - startNanos);
        ReadReservations.Conflict conflict = reservations.conflictOf(keys(), policy());
        isBehindReservation = conflict != ReadReservations.Conflict.NONE;
        wasBehindReader |= conflict == ReadReservations.Conflict.SHARED;
        if (isBehindReservation && policy().held() != WaitPolicy.HeldLocks.NONE) {
            fail(new ReservedException());
        }
    }

    /** Resumes the request, unless a reservation or the delay between attempts holds it back. */
    void resumeIfDue(long nowNanos) {
        if (isBehindReservation || nowNanos - nextAttemptNanos < 0) {
            rejectIfLate(nowNanos);
            return;
        }
        isRunning = true;
        if (++attempts >= IMMEDIATE_ATTEMPTS) {
            nextAttemptNanos = nowNanos + RETRY_DELAY.toNanos();
        }
        request.resume();
    }

    /** Each log entry executes a deferrable command, so a deferred one needs no retry delay. */
    void onBlocked(RejectionReason cause, long nowNanos) {
        isRunning = false;
        isDeferred = isDeferral(cause);
        if (isDeferred) {
            nextAttemptNanos = nowNanos;
        }
        waitFor(cause, nowNanos);
    }

    /**
     * Records why the request cannot start. A deferral restarts the maximum wait, because a
     * rejected command would lose its place.
     */
    void waitFor(RejectionReason cause, long nowNanos) {
        if (isDeferral(cause) || isDeferral(reason)) {
            delayedUntilNanos = nowNanos;
        }
        reason = cause;
        rejectIfLate(nowNanos);
    }

    private boolean isDeferral(RejectionReason cause) {
        return cause == RejectionReason.LOG_ENTRY_FULL && isDeferrable(command());
    }

    private void rejectIfLate(long nowNanos) {
        if (!isBehindReservation && nowNanos - delayedUntilNanos >= maxWaitNanos) {
            reject(reason);
        } else if (timeout != null && nowNanos - startNanos >= usableNanos(timeout)) {
            fail(
                    RegionErrors.serverIsBusy(
                            isBehindReservation ? RejectionReason.KEY_RESERVED : reason,
                            Duration.ofNanos(
                                    Math.max(
                                            0,
                                            TimeUnit.NANOSECONDS.convert(timeout)
                                                    - usableNanos(timeout)))));
        }
    }

    private static long usableNanos(Duration timeout) {
        return TimeUnit.NANOSECONDS.convert(usablePartOf(timeout));
    }

    /** Adds the times at which its state changes without any other event. */
    void addDeadlines(NextDeadline next) {
        if (wasBehindReader && !isBehindReservation) {
            next.consider(coolDownEndNanos());
        }
        if (isWaiting() || isBehindReservation) {
            next.consider(startNanos + ReadReservations.MAX_SHARED.toNanos());
            next.consider(startNanos + ReadReservations.MAX_EXCLUSIVE.toNanos());
        }
        if (isWaiting()) {
            next.consider(nextAttemptNanos);
            if (!isBehindReservation) {
                next.consider(delayedUntilNanos + maxWaitNanos);
            }
            if (timeout != null) {
                next.consider(startNanos + usableNanos(timeout));
            }
        }
    }

    void reject(RejectionReason cause) {
        fail(new BlockedException(cause));
    }

    private void fail(RuntimeException failure) {
        if (!isDone()) {
            request.reject(failure);
        }
    }

    /** Idempotent. */
    void releaseMemory() {
        memory.close();
    }
}
