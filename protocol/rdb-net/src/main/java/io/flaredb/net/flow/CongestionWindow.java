package io.flaredb.net.flow;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.PriorityQueue;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Limits the bytes in flight on a path to the amount that completes within a target latency. Other
 * requests wait here, oldest operation first, where they delay no small request and can still fail
 * without an effect. A client uses it in front of a connection, and a leader in front of the Raft
 * log. Thread-safe.
 *
 * <p>The window is the delivery rate times the target latency, with the rate sampled as in TCP BBR.
 * It starts small, also after an idle period. A request of any size is admitted if it is the only
 * one.
 */
public final class CongestionWindow {
    /** Smaller requests bypass all windows. */
    public static final int MIN_REQUEST_BYTES = 1024;

    /** Requests from this size have a separate window, so that smaller ones can overtake them. */
    public static final int LARGE_BYTES = 64 * 1024;

    /** Takes 0.2 s at 10 Mbit/s. */
    private static final long MIN_WINDOW_BYTES = 256 * 1024;

    /** Limits the growth per round trip, because a short burst can exceed a link's rate. */
    private static final int MAX_GROWTH = 4;

    /** A request that is slower than 1 MB/s was delayed by something other than its size. */
    private static final long MAX_NANOS_PER_BYTE = 1_000;

    private static final long IDLE_NANOS = TimeUnit.SECONDS.toNanos(1);

    /**
     * A request that takes this long is followed by a pause, so that the small requests that it has
     * delayed do not wait for the next one as well.
     */
    private static final long SLOW_NANOS = TimeUnit.SECONDS.toNanos(1);

    private static final long PAUSE_NANOS = TimeUnit.MILLISECONDS.toNanos(50);
    private static final long SWEEP_NANOS = TimeUnit.MILLISECONDS.toNanos(25);

    private final long targetNanos;
    private final long maxBytes;
    private final LongSupplier clock;

    // Guarded by this. The caller's in-flight limit bounds the queue.
    private final Queue<Waiter> waiting =
            new PriorityQueue<>((a, b) -> Long.signum(a.startNanos() - b.startNanos()));
    private long windowBytes = MIN_WINDOW_BYTES;
    private long inFlightBytes;
    private long deliveredBytes;
    private int incompletePermits;
    private long minLatencyNanos = Long.MAX_VALUE;
    private long recentLatencyNanos; // rises immediately and falls gradually
    private long lastCompletionNanos;
    private long pauseEndNanos;
    private boolean granting; // whether a thread is granting permits
    private boolean sweepScheduled;

    /**
     * A queued request.
     *
     * @param startNanos when its operation started, so that a retry keeps its position
     */
    private record Waiter(
            long bytes,
            Deadline deadline,
            long startNanos,
            long expiryNanos,
            CompletableFuture<@Nullable Permit> permit) {}

    /**
     * Creates a window.
     *
     * @param target the acceptable queueing delay. The path's minimum latency is added to it, up to
     *     the same amount again.
     * @param maxBytes no request starts while this much is in flight, which bounds the backlog if
     *     the path suddenly becomes slow
     * @param clock monotonic, in nanoseconds
     */
    public CongestionWindow(Duration target, long maxBytes, LongSupplier clock) {
        this.targetNanos = target.toNanos();
        this.maxBytes = maxBytes;
        this.clock = clock;
        this.lastCompletionNanos = clock.getAsLong();
        this.pauseEndNanos = lastCompletionNanos;
    }

    /** The capacity that one request holds. */
    public final class Permit {
        private final long bytes;
        private final long grantedNanos;
        private final long deliveredBefore = deliveredBytes;
        private boolean released; // guarded by the window

        private Permit(long bytes, long nowNanos) {
            this.bytes = bytes;
            this.grantedNanos = nowNanos;
            inFlightBytes += bytes;
            incompletePermits++;
        }

        /**
         * Frees the capacity of a stalled request early, because its hedged attempt may need it.
         */
        public void release() {
            synchronized (CongestionWindow.this) {
                releaseOnce();
            }
            grant();
        }

        /** Frees the capacity and adapts the window. Must be called exactly once. */
        public void complete(boolean succeeded) {
            synchronized (CongestionWindow.this) {
                releaseOnce();
                incompletePermits--;
                adapt(this, succeeded);
                if (waiting.isEmpty()) {
                    return;
                }
            }
            grant();
        }

        private void releaseOnce() {
            if (!released) {
                released = true;
                inFlightBytes -= bytes;
            }
        }
    }

    /**
     * Requests capacity. Never blocks.
     *
     * @param timer ends the wait, also when it is closed
     * @return completes with null if the request has waited for {@code maxWaitNanos}, or is
     *     unlikely to complete before its deadline
     */
    public CompletableFuture<@Nullable Permit> acquire(
            long bytes, Deadline deadline, long maxWaitNanos, Timer timer) {
        CompletableFuture<@Nullable Permit> permit = new CompletableFuture<>();
        synchronized (this) {
            long now = clock.getAsLong();
            if (isIdle(now)) {
                windowBytes = MIN_WINDOW_BYTES;
                minLatencyNanos = Long.MAX_VALUE;
                if (now - lastCompletionNanos > 2 * recentLatencyNanos) {
                    recentLatencyNanos = 0;
                }
            }
            if (waiting.isEmpty() && hasCapacityFor(bytes, now)) {
                permit.complete(hasTime(bytes, deadline, now) ? new Permit(bytes, now) : null);
            } else if (scheduleSweep(timer)) {
                long ageNanos = deadline.timeoutNanos() - deadline.remainingNanos();
                waiting.add(
                        new Waiter(bytes, deadline, now - ageNanos, now + maxWaitNanos, permit));
            } else {
                permit.complete(null);
            }
        }
        return permit;
    }

    /** Returns the total size of the requests in flight. */
    public synchronized long inFlightBytes() {
        return inFlightBytes;
    }

    /** Estimates the time that a request needs because of its size. Returns 0 without a sample. */
    public synchronized long transferNanos(long bytes) {
        return Math.min(recentLatencyNanos * 9 / 8, bytes * MAX_NANOS_PER_BYTE);
    }

    /** Returns the number of waiting requests. */
    public synchronized int queueLength() {
        return waiting.size();
    }

    private boolean isIdle(long now) {
        return incompletePermits == 0 && now - lastCompletionNanos > IDLE_NANOS;
    }

    private boolean hasCapacityFor(long bytes, long now) {
        return now - pauseEndNanos >= 0
                && (inFlightBytes == 0
                        || (inFlightBytes < maxBytes && inFlightBytes + bytes <= windowBytes));
    }

    /**
     * Only the transfer time applies to an operation that has just started or finds the path idle.
     * A latency that was caused by a stall therefore gets corrected.
     */
    private boolean hasTime(long bytes, Deadline deadline, long now) {
        long safeNanos =
                isIdle(now)
                        ? 0
                        : Math.min(recentLatencyNanos * 3 / 2, deadline.timeoutNanos() / 10 * 8);
        return deadline.remainingNanos() > Math.max(safeNanos, transferNanos(bytes));
    }

    private void adapt(Permit completed, boolean succeeded) {
        long now = clock.getAsLong();
        long latencyNanos = Math.max(1, now - completed.grantedNanos);
        lastCompletionNanos = now;
        if (succeeded) {
            deliveredBytes += completed.bytes;
            minLatencyNanos = Math.min(minLatencyNanos, latencyNanos);
            recentLatencyNanos =
                    Math.max(latencyNanos, (3 * recentLatencyNanos + latencyNanos) / 4);
            if (latencyNanos > SLOW_NANOS && inFlightBytes == 0) {
                pauseEndNanos = now + PAUSE_NANOS;
            }
        }
        double gain =
                (double) (targetNanos + Math.min(minLatencyNanos, targetNanos)) / latencyNanos;
        long estimate =
                (long) ((deliveredBytes - completed.deliveredBefore) * Math.min(gain, MAX_GROWTH));
        // A fast request never shrinks the window, because the callers may not have filled it.
        windowBytes = Math.max(estimate, gain >= 1 ? windowBytes : MIN_WINDOW_BYTES);
    }

    /**
     * Only one thread grants at a time, which avoids recursion if requests complete immediately.
     */
    private void grant() {
        synchronized (this) {
            if (granting) {
                return;
            }
            granting = true;
        }
        try {
            for (Runnable next = nextDecision(); next != null; next = nextDecision()) {
                next.run();
            }
        } catch (Error e) { // the next sweep continues
            synchronized (this) {
                granting = false;
            }
            throw e;
        }
    }

    /** Admits or rejects the first waiter. Returns null, and ends the granting, if it must wait. */
    private synchronized @Nullable Runnable nextDecision() {
        long now = clock.getAsLong();
        if (waiting.isEmpty() || !hasCapacityFor(waiting.element().bytes(), now)) {
            granting = false;
            return null;
        }
        Waiter first = waiting.remove();
        Permit permit = mayStart(first, now) ? new Permit(first.bytes(), now) : null;
        return () -> first.permit().complete(permit);
    }

    private boolean mayStart(Waiter waiter, long now) {
        return waiter.expiryNanos() - now > 0 && hasTime(waiter.bytes(), waiter.deadline(), now);
    }

    /** Returns false if the timer is closed. */
    private boolean scheduleSweep(Timer timer) {
        if (!sweepScheduled && !timer.isClosed()) {
            timer.after(SWEEP_NANOS, () -> sweep(timer));
            sweepScheduled = true;
        }
        return !timer.isClosed();
    }

    /** Rejects the waiters that have run out of time, and resumes after a pause. */
    private void sweep(Timer timer) {
        List<Waiter> rejected = new ArrayList<>();
        synchronized (this) {
            sweepScheduled = false;
            if (waiting.isEmpty()) {
                return;
            }
            boolean open = scheduleSweep(timer);
            long now = clock.getAsLong();
            waiting.removeIf(waiter -> !(open && mayStart(waiter, now)) && rejected.add(waiter));
        }
        rejected.forEach(waiter -> waiter.permit().complete(null));
        grant();
    }
}
