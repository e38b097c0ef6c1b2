package io.flaredb.client.internal.retry;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.internal.concurrent.AdminThreads;
import io.flaredb.client.metrics.ClientMetrics;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.net.flow.Timer;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BooleanSupplier;
import java.util.function.Function;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Retries an operation until an attempt succeeds, an attempt fails permanently, or the deadline
 * expires. Thread-safe.
 */
public final class RetryLoop implements AutoCloseable {
    private static final long INITIAL_BACKOFF_NANOS = TimeUnit.MILLISECONDS.toNanos(2);
    private static final long MAX_BACKOFF_NANOS = TimeUnit.MILLISECONDS.toNanos(100);

    /** Limits retries without backoff, because two stores may redirect to each other. */
    private static final int MAX_IMMEDIATE_RETRIES = 3;

    /**
     * No attempt starts with less time left than this or a tenth of the timeout, whichever is
     * shorter. A write that times out would turn a definite failure into an unknown outcome.
     */
    private static final long MIN_ATTEMPT_NANOS = TimeUnit.MILLISECONDS.toNanos(200);

    private static final int MIN_ATTEMPT_DIVISOR = 10;

    private final Timer timer;
    private final ClientMetrics metrics;
    private final BooleanSupplier outagePermits;
    private final OutageBackoff clientOutage = new OutageBackoff(); // spans successive operations
    private volatile boolean closed;

    public RetryLoop(Timer timer) {
        this(timer, ClientMetrics.NONE, () -> true);
    }

    /**
     * Creates a loop that reports its retries.
     *
     * @param outagePermits returns false to postpone a retry while no operation has succeeded for
     *     seconds
     */
    public RetryLoop(Timer timer, ClientMetrics metrics, BooleanSupplier outagePermits) {
        this.outagePermits = outagePermits;
        this.timer = timer;
        this.metrics = metrics;
    }

    /** Returns the backoff for retrying an unavailable server. */
    public static Backoff newBackoff() {
        return new Backoff(INITIAL_BACKOFF_NANOS, MAX_BACKOFF_NANOS);
    }

    /** The interface through which an attempt interacts with its operation. */
    public interface AttemptContext {
        /**
         * Starts a hedged attempt while the current attempt remains in flight and may still
         * succeed. Call this at most once, before the current attempt completes. If that attempt
         * then fails, it must fail with {@link #SUPERSEDED}.
         */
        void hedge(RetryableException reason);

        /** Runs an action when the operation completes, or immediately if it already has. */
        void whenComplete(Runnable action);
    }

    /** Maps the final result or failure of an operation before its future completes. */
    @FunctionalInterface
    public interface ResultMapper<A, R extends @Nullable Object> {
        /** Returns the result of the operation. */
        @Nullable R onSuccess(A value);

        /** Returns the failure of the operation. */
        default Throwable onFailure(Throwable cause) {
            return cause;
        }

        /**
         * Returns false if the caller needs the remaining time to recover from a permanent failure.
         */
        default boolean awaitsSupersededAttempts(Throwable cause) {
            return true;
        }
    }

    /** The failure of an attempt that a hedged attempt has superseded. */
    @SuppressWarnings("StaticAssignmentOfThrowable") // an internal signal that callers never see
    public static final RetryableException SUPERSEDED =
            new RetryableException("superseded by a hedged attempt");

    /**
     * Runs attempts until the operation completes or the deadline expires.
     *
     * @param attempt fails with a {@link RetryableException} if it may be retried
     */
    public <A> CompletableFuture<A> run(Deadline deadline, Supplier<CompletableFuture<A>> attempt) {
        return run(deadline, context -> attempt.get());
    }

    /** Like {@link #run(Deadline, Supplier)}, for attempts that block. Waits for the result. */
    @CanIgnoreReturnValue
    public <A> A call(Deadline deadline, Supplier<A> attempt) {
        return AdminThreads.join(run(deadline, () -> AdminThreads.start(attempt)));
    }

    /** Runs attempts that may overlap. The first successful attempt determines the result. */
    public <A> CompletableFuture<A> run(
            Deadline deadline, Function<AttemptContext, CompletableFuture<A>> attempt) {
        return run(deadline, attempt, value -> value);
    }

    /**
     * Runs attempts that may overlap, and maps the final result or failure.
     *
     * @param mapper receives exactly one call
     */
    public <A, R extends @Nullable Object> CompletableFuture<R> run(
            Deadline deadline,
            Function<AttemptContext, CompletableFuture<A>> attempt,
            ResultMapper<A, R> mapper) {
        Operation<A, R> operation = new Operation<>(deadline, attempt, mapper);
        operation.startAttempt();
        return operation.result;
    }

    /** Stops all further retries. */
    @Override
    public void close() {
        closed = true;
    }

    public boolean isClosed() {
        return closed;
    }

    /**
     * The state of one operation. Attempts start sequentially, so the plain fields need no lock.
     */
    private final class Operation<A, R extends @Nullable Object> implements AttemptContext {
        private final CompletableFuture<R> result = new CompletableFuture<>();
        // overlapping attempts can complete concurrently
        private final AtomicBoolean completed = new AtomicBoolean();
        private final Backoff backoff = newBackoff();
        private final Deadline deadline;
        private final Function<AttemptContext, CompletableFuture<A>> attempt;
        private final ResultMapper<A, R> mapper;
        private @Nullable OutageBackoff ownOutage; // continues while other regions are available
        private int immediateRetries; // immediate retries since the last backoff
        // superseded attempts still in flight
        private final AtomicInteger superseded = new AtomicInteger();
        private volatile @Nullable Throwable
                finalFailure; // reported unless a superseded attempt succeeds
        private @Nullable RetryableException previousFailure; // the failure of the previous attempt

        Operation(
                Deadline deadline,
                Function<AttemptContext, CompletableFuture<A>> attempt,
                ResultMapper<A, R> mapper) {
            this.deadline = deadline;
            this.attempt = attempt;
            this.mapper = mapper;
        }

        void startAttempt() {
            if (!completed.get()) { // a superseded attempt may have succeeded in the meantime
                Futures.started(() -> attempt.apply(this)).whenComplete(this::onAttemptComplete);
            }
        }

        /**
         * Checks the state again, because closing ends a backoff early and a process pause extends
         * it.
         */
        private void resumeAfterBackoff(RetryableException reason) {
            if (closed) {
                fail(clientClosed());
            } else if (!hasTimeAfter(0)) {
                giveUp(reason);
            } else if (clientOutage.isProlonged() && !outagePermits.getAsBoolean()) {
                backOff(reason);
            } else {
                metrics.requestRetried();
                startAttempt();
            }
        }

        @Override
        public void hedge(RetryableException reason) {
            superseded.incrementAndGet();
            retry(reason);
        }

        @Override
        public void whenComplete(Runnable action) {
            result.whenComplete((value, error) -> action.run());
        }

        private void onAttemptComplete(A value, @Nullable Throwable error) {
            if (error == null) {
                clientOutage.onSuccess();
                succeed(value);
                return;
            }
            Throwable cause = Futures.unwrap(error);
            if (cause == SUPERSEDED) {
                boolean wasLast = superseded.decrementAndGet() == 0;
                Throwable finalFailure = this.finalFailure;
                if (wasLast && finalFailure != null) {
                    fail(finalFailure);
                }
            } else if (cause instanceof RetryableException failed) {
                retry(failed);
            } else {
                failAfterInFlightAttempts(cause);
            }
        }

        /** Stops retrying, but lets superseded attempts succeed until the deadline. */
        private void failAfterInFlightAttempts(Throwable finalFailure) {
            this.finalFailure = finalFailure;
            if (superseded.get() == 0 || !mapper.awaitsSupersededAttempts(finalFailure)) {
                fail(finalFailure);
            } else {
                timer.after(Math.max(0, deadline.remainingNanos()), () -> fail(finalFailure));
            }
        }

        private void succeed(A value) {
            if (completed.compareAndSet(false, true)) {
                try {
                    result.complete(mapper.onSuccess(value));
                } catch (RuntimeException | Error e) { // otherwise the caller would wait forever
                    result.completeExceptionally(e);
                }
            }
        }

        private void fail(Throwable cause) {
            if (completed.compareAndSet(false, true)) {
                try {
                    result.completeExceptionally(mapper.onFailure(cause));
                } catch (RuntimeException | Error e) {
                    result.completeExceptionally(e);
                }
            }
        }

        /** Returns whether enough time remains for another attempt after this delay. */
        private boolean hasTimeAfter(long delayNanos) {
            long attemptNanos =
                    Math.min(MIN_ATTEMPT_NANOS, deadline.timeoutNanos() / MIN_ATTEMPT_DIVISOR);
            return delayNanos + attemptNanos < deadline.remainingNanos();
        }

        private void retry(RetryableException failed) {
            if (closed) {
                fail(clientClosed());
                return;
            }
            if (failed.skipsBackoff()
                    && immediateRetries < MAX_IMMEDIATE_RETRIES
                    && hasTimeAfter(0)) {
                immediateRetries++;
                metrics.requestRetried();
                previousFailure = failed;
                startAttempt();
                return;
            }
            backOff(failed);
        }

        private void backOff(RetryableException failed) {
            // The backoff adds jitter for clients that were given the same minimum delay.
            long delayNanos =
                    Math.max(failed.minDelayNanos(), outageDelayNanos()) + backoff.nextDelayNanos();
            if (!hasTimeAfter(delayNanos)) {
                // The previous failure is more informative than an attempt that the deadline
                // interrupted.
                giveUp(deadline.isExpired() && previousFailure != null ? previousFailure : failed);
            } else {
                immediateRetries = 0;
                previousFailure = failed;
                timer.after(delayNanos, () -> resumeAfterBackoff(failed));
            }
        }

        /** Shrinks towards the deadline, so that the operation can use its whole timeout. */
        private long outageDelayNanos() {
            if (ownOutage == null) {
                ownOutage = new OutageBackoff();
            }
            long now = System.nanoTime();
            long nanos = Math.max(ownOutage.onFailure(now), clientOutage.onFailure(now));
            return Math.min(nanos, (deadline.remainingNanos() - MIN_ATTEMPT_NANOS) / 2);
        }

        private void giveUp(RetryableException reason) {
            failAfterInFlightAttempts(
                    new UnavailableException(
                            reason.getMessage() + deadline.remoteTimeoutSuffix(), reason));
        }
    }

    /** Returns the failure of an operation that had no effect when the client was closed. */
    public static UnavailableException clientClosed() {
        return new UnavailableException("the client was closed before a response arrived");
    }
}
