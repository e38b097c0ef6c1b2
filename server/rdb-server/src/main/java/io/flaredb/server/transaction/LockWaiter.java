package io.flaredb.server.transaction;

import io.flaredb.kv.command.Command;
import io.flaredb.kv.transaction.BlockedException;
import io.flaredb.kv.transaction.Footprint;
import io.flaredb.net.flow.Futures;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.server.region.RegionErrors;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * A request in a {@link RegionWaitQueue}. Its mutable fields are confined to that queue's thread.
 */
final class LockWaiter<R> {
    /** Lets a transaction that has already been decided release its locks. */
    private static final Duration PARALLEL_WAIT = Duration.ofMillis(20);

    /**
     * The state machine can also block a command for a reason that the lock table does not show.
     */
    private static final int IMMEDIATE_ATTEMPTS = 3;

    private static final Duration RETRY_DELAY = Duration.ofMillis(10);

    /** A rejection needs this fraction of the caller's timeout to arrive in time. */
    static final int TIMEOUT_MARGIN_DIVISOR = 5;

    final Footprint footprint;
    final @Nullable Command command; // null for a read
    final WaitPolicy policy;
    final long startNanos;
    final CompletableFuture<R> result = new CompletableFuture<>();

    /** Completes when the queue no longer refers to this waiter. */
    final CompletableFuture<Boolean> removed = new CompletableFuture<>();

    boolean running;
    boolean deferred;
    boolean delayedByReservation;
    private final Supplier<CompletableFuture<R>> operation;
    private final @Nullable Duration timeout; // of the caller
    private RejectionReason reason = RejectionReason.KEY_RESERVED; // of the current wait
    private boolean delayedByReader;
    private long delayedUntilNanos;
    private long nextAttemptNanos;
    private int attempts;

    LockWaiter(
            Footprint footprint,
            @Nullable Command command,
            WaitPolicy policy,
            @Nullable Duration timeout,
            Supplier<CompletableFuture<R>> operation,
            long nowNanos) {
        this.footprint = footprint;
        this.command = command;
        this.policy = policy;
        this.timeout = timeout;
        this.operation = operation;
        this.startNanos = nowNanos;
        this.delayedUntilNanos = nowNanos;
        this.nextAttemptNanos = nowNanos;
    }

    boolean isPrepare() {
        return command instanceof Command.Prepare;
    }

    /** Returns whether the state machine blocks a command if its log entry has done much work. */
    static boolean isDeferrable(@Nullable Command command) {
        return command instanceof Command.CasExpire || command instanceof Command.CasDeleteRange;
    }

    /** Each log entry executes a deferrable command, so a deferred one needs no retry delay. */
    void onBlocked(RejectionReason cause, Duration maxWait, long nowNanos) {
        running = false;
        deferred = isDeferral(cause);
        if (deferred) {
            nextAttemptNanos = nowNanos;
        }
        waitFor(cause, maxWait, nowNanos);
    }

    /**
     * Records why the request cannot start. A deferral restarts the maximum wait, because a
     * rejected command would lose its place.
     */
    void waitFor(RejectionReason cause, Duration maxWait, long nowNanos) {
        reason = cause;
        if (isDeferral(cause)) {
            delayedUntilNanos = nowNanos;
        }
        rejectIfLate(maxWait, nowNanos);
    }

    private boolean isDeferral(RejectionReason cause) {
        return cause == RejectionReason.LOG_ENTRY_FULL && isDeferrable(command);
    }

    boolean isWaiting() {
        return !running && !result.isDone();
    }

    /** Also follows a prepare that cannot wait, so that its retry finds the keys free. */
    void checkReservations(ReadReservations reservations, long nowNanos) {
        if (command == null || !(isWaiting() || delayedByReservation)) {
            return;
        }
        if (delayedByReservation) {
            delayedUntilNanos = nowNanos;
        }
        reservations.revokeOverdue(footprint, policy.rank(), nowNanos - startNanos);
        ReadReservations.Conflict conflict = reservations.conflictOf(footprint, policy);
        delayedByReservation = conflict != ReadReservations.Conflict.NONE;
        delayedByReader |= conflict == ReadReservations.Conflict.SHARED;
        if (delayedByReservation && policy.held() != WaitPolicy.HeldLocks.NONE) {
            result.completeExceptionally(new ReservedException());
        }
    }

    /** After readers have delayed a write, they cannot reserve its keys for the same time again. */
    boolean isCoolingDown(long nowNanos) {
        return delayedByReader
                && !delayedByReservation
                && nowNanos - delayedUntilNanos < delayedUntilNanos - startNanos;
    }

    /** A caller that times out cannot know that its write had no effect, so this comes first. */
    void rejectIfLate(Duration maxWait, long nowNanos) {
        Duration limit = policy.held() == WaitPolicy.HeldLocks.ANY_KEYS ? PARALLEL_WAIT : maxWait;
        if (!delayedByReservation && nowNanos - delayedUntilNanos > limit.toNanos()) {
            reject(reason);
        } else if (timeout != null) {
            long marginNanos = TimeUnit.NANOSECONDS.convert(timeout) / TIMEOUT_MARGIN_DIVISOR;
            if (timeout.minusNanos(nowNanos - startNanos).minusNanos(marginNanos).isNegative()) {
                result.completeExceptionally(
                        RegionErrors.serverIsBusy(
                                delayedByReservation ? RejectionReason.KEY_RESERVED : reason,
                                Duration.ofNanos(Math.max(0, marginNanos))));
            }
        }
    }

    boolean isDue(long nowNanos) {
        return !delayedByReservation && nowNanos - nextAttemptNanos >= 0;
    }

    CompletableFuture<R> start(long nowNanos) {
        running = true;
        if (++attempts >= IMMEDIATE_ATTEMPTS) {
            nextAttemptNanos = nowNanos + RETRY_DELAY.toNanos();
        }
        return Futures.started(operation);
    }

    void reject(RejectionReason cause) {
        result.completeExceptionally(new BlockedException(cause));
    }
}
