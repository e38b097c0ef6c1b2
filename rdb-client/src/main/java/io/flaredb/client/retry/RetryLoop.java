package io.flaredb.client.retry;

import io.flaredb.client.UnavailableException;
import io.flaredb.client.concurrent.Futures;
import io.flaredb.client.concurrent.Timer;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Function;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/** Makes attempts until one succeeds, one fails for good, or the deadline is over. Thread-safe. */
public final class RetryLoop implements AutoCloseable {
    private static final long FIRST_PAUSE_NANOS = TimeUnit.MILLISECONDS.toNanos(2);
    private static final long MAX_PAUSE_NANOS = TimeUnit.MILLISECONDS.toNanos(100);

    /** Two stores that take each other for the leader must not be asked in turn without a pause. */
    private static final int MAX_HOPS = 3;

    /** An attempt that cannot be answered in time does harm: a write's fate is unknown then. */
    private static final long SHORTEST_ATTEMPT_NANOS = TimeUnit.MILLISECONDS.toNanos(200);

    private static final int ATTEMPT_PART = 10;

    private final Timer timer;
    private volatile boolean closed;

    public RetryLoop(Timer timer) {
        this.timer = timer;
    }

    /** Pauses between attempts to reach a process that is away. */
    public static Backoff newBackoff() {
        return new Backoff(FIRST_PAUSE_NANOS, MAX_PAUSE_NANOS);
    }

    /** The operation, as its attempts see it. */
    public interface AttemptContext {
        /**
         * Lets the next attempt begin while the present one goes on, which may succeed yet. To be
         * called once at most, and not after that one has ended; should it fail, it must do so with
         * {@link #OVERTAKEN}.
         */
        void goOn(RetryableException why);

        /** Runs an action when the operation has ended; at once if it has. */
        void whenOver(Runnable action);
    }

    /** Makes the outcome of an operation from that of its attempts, before anyone is told. */
    @FunctionalInterface
    public interface ResultMapper<A, R extends @Nullable Object> {
        /** What the operation succeeds with. */
        @Nullable R onSuccess(A answer);

        /** What the operation fails with. */
        default Throwable onFailure(Throwable cause) {
            return cause;
        }
    }

    /** The failure of an attempt that is not the last any more. */
    @SuppressWarnings("StaticAssignmentOfThrowable") // a signal that no caller sees
    public static final RetryableException OVERTAKEN =
            new RetryableException("the next attempt has begun");

    /**
     * Makes attempts until one ends the operation, or the deadline does.
     *
     * @param attempt fails with a {@link RetryableException} where it may be repeated
     */
    public <A> CompletableFuture<A> run(Deadline deadline, Supplier<CompletableFuture<A>> attempt) {
        return run(deadline, turn -> attempt.get());
    }

    /** The same for attempts that may overlap: the first answer counts. */
    public <A> CompletableFuture<A> run(
            Deadline deadline, Function<AttemptContext, CompletableFuture<A>> attempt) {
        return run(deadline, attempt, answer -> answer);
    }

    /**
     * The same for who has something to do at the end.
     *
     * @param ending one of its methods is called, once
     */
    public <A, R extends @Nullable Object> CompletableFuture<R> run(
            Deadline deadline,
            Function<AttemptContext, CompletableFuture<A>> attempt,
            ResultMapper<A, R> ending) {
        Operation<A, R> operation = new Operation<>(deadline, attempt, ending);
        operation.tryOnce();
        return operation.result;
    }

    /** From now on nothing is tried again. */
    @Override
    public void close() {
        closed = true;
    }

    public boolean isClosed() {
        return closed;
    }

    /** One operation. Attempts begin one after the other, so fields need no lock. */
    private final class Operation<A, R extends @Nullable Object> implements AttemptContext {
        private final CompletableFuture<R> result = new CompletableFuture<>();
        private final AtomicBoolean over = new AtomicBoolean(); // two attempts may end it at a time
        private final Backoff backoff = newBackoff();
        private final Deadline deadline;
        private final Function<AttemptContext, CompletableFuture<A>> attempt;
        private final ResultMapper<A, R> ending;
        private int hops; // attempts made at once since the last pause
        private final AtomicInteger overtaken = new AtomicInteger(); // attempts that go on
        private volatile @Nullable Throwable end; // if no attempt that goes on succeeds
        private @Nullable RetryableException before; // why the attempt before the last one failed

        Operation(
                Deadline deadline,
                Function<AttemptContext, CompletableFuture<A>> attempt,
                ResultMapper<A, R> ending) {
            this.deadline = deadline;
            this.attempt = attempt;
            this.ending = ending;
        }

        void tryOnce() {
            if (!over.get()) { // else one that was overtaken has been answered meanwhile
                Futures.started(() -> attempt.apply(this)).whenComplete(this::ended);
            }
        }

        /** Closing ends pauses early, and a process that stood still ends them late. */
        private void pauseOver(RetryableException why) {
            if (closed) {
                fail(clientClosed());
            } else if (isTimeFor(0)) {
                tryOnce();
            } else {
                giveUp(why);
            }
        }

        @Override
        public void goOn(RetryableException why) {
            overtaken.incrementAndGet();
            again(why);
        }

        @Override
        public void whenOver(Runnable action) {
            result.whenComplete((answer, error) -> action.run());
        }

        private void ended(A answer, @Nullable Throwable error) {
            if (error == null) {
                succeed(answer);
                return;
            }
            Throwable cause = Futures.unwrap(error);
            if (cause == OVERTAKEN) {
                boolean wasLast = overtaken.decrementAndGet() == 0;
                Throwable end = this.end;
                if (wasLast && end != null) {
                    fail(end);
                }
            } else if (cause instanceof RetryableException failed) {
                again(failed);
            } else {
                failUnlessAnswered(cause);
            }
        }

        /** No attempt follows, but one that was overtaken may succeed until the deadline. */
        private void failUnlessAnswered(Throwable end) {
            this.end = end;
            if (overtaken.get() == 0) {
                fail(end);
            } else {
                timer.after(Math.max(0, deadline.remainingNanos()), () -> fail(end));
            }
        }

        private void succeed(A answer) {
            if (over.compareAndSet(false, true)) {
                try {
                    result.complete(ending.onSuccess(answer));
                } catch (RuntimeException | Error e) { // else whoever waits would do so for ever
                    result.completeExceptionally(e);
                }
            }
        }

        private void fail(Throwable cause) {
            if (over.compareAndSet(false, true)) {
                try {
                    result.completeExceptionally(ending.onFailure(cause));
                } catch (RuntimeException | Error e) {
                    result.completeExceptionally(e);
                }
            }
        }

        /** Whether another attempt after this pause makes sense. */
        private boolean isTimeFor(long pauseNanos) {
            long attemptNanos =
                    Math.min(SHORTEST_ATTEMPT_NANOS, deadline.timeoutNanos() / ATTEMPT_PART);
            return pauseNanos + attemptNanos < deadline.remainingNanos();
        }

        private void again(RetryableException failed) {
            if (closed) {
                fail(clientClosed());
                return;
            }
            if (failed.isAtOnce() && hops < MAX_HOPS && isTimeFor(0)) {
                hops++;
                before = failed;
                tryOnce();
                return;
            }
            // Added, so that those who are told the same pause do not come back together.
            long pauseNanos = failed.pauseNanos() + backoff.nextPauseNanos();
            if (!isTimeFor(pauseNanos)) {
                // An attempt that the deadline cut off knows less than the one before it.
                giveUp(deadline.isExpired() && before != null ? before : failed);
            } else {
                hops = 0;
                before = failed;
                timer.after(pauseNanos, () -> pauseOver(failed));
            }
        }

        private void giveUp(RetryableException why) {
            failUnlessAnswered(new UnavailableException(why.getMessage() + deadline.gaveUp(), why));
        }
    }

    /** What an operation fails with that closing has cut short and that had no effect. */
    public static UnavailableException clientClosed() {
        return new UnavailableException("the client was closed before an answer came");
    }
}
