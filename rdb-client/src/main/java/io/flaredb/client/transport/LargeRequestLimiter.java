package io.flaredb.client.transport;

import io.flaredb.client.concurrent.Futures;
import io.flaredb.client.concurrent.Timer;
import io.grpc.Status;
import java.util.ArrayDeque;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.LongFunction;
import org.jspecify.annotations.Nullable;

/**
 * Limits the total size of the large requests in flight to one store, and queues the rest in FIFO
 * order. Without this backpressure gRPC would send them all at once, and the store would have to
 * buffer them before it could reject any. Thread-safe.
 */
public final class LargeRequestLimiter {
    /** The size at which a request counts as large. */
    public static final int LARGE_BYTES = 64 * 1024;

    /**
     * Fits two 16 MiB requests with their overhead. A single request of any size is always
     * admitted.
     */
    private static final long MAX_IN_FLIGHT_BYTES = 34L << 20;

    /** At least a tenth of the per-attempt timeout is reserved for the call itself. */
    private static final int MIN_CALL_TIME_DIVISOR = 10;

    /** The status of a request that timed out in the queue. */
    public static final Status QUEUE_TIMEOUT =
            Status.DEADLINE_EXCEEDED.withDescription("is busy with earlier large requests");

    // Guarded by this.
    private final Queue<Waiter> waiting = new ArrayDeque<>();
    private long inFlightBytes;
    private boolean granting; // whether a thread is granting permits

    /** A queued request. Its permit completes exceptionally if the request is abandoned. */
    private record Waiter(long bytes, CompletableFuture<Void> permit) {}

    /**
     * Starts a call when there is capacity for it.
     *
     * @param attemptTimeoutNanos the time for queueing and the call, after which another attempt
     *     starts
     * @param call receives the rest of that time, and may exceed it
     * @return a future that completes like the call, or fails with a {@link CallFailedException}
     *     after a timeout in the queue
     */
    public <R> CompletableFuture<R> send(
            long bytes,
            long attemptTimeoutNanos,
            Timer timer,
            LongFunction<CompletableFuture<R>> call) {
        long endNanos = System.nanoTime() + attemptTimeoutNanos;
        long minCallNanos = attemptTimeoutNanos / MIN_CALL_TIME_DIVISOR;
        CompletableFuture<R> result = new CompletableFuture<>();
        CompletableFuture<Void> permit = acquire(bytes);
        try {
            if (!permit.isDone()) {
                timer.after(
                        attemptTimeoutNanos - minCallNanos,
                        () -> permit.completeExceptionally(queueTimeout()));
            }
        } catch (Error e) { // for example, out of memory
            if (!permit.completeExceptionally(e)) {
                release(bytes); // the permit was granted concurrently
            }
            throw e;
        }
        permit.whenComplete((granted, queueFailure) -> {
            if (queueFailure != null) {
                release(0); // later requests may fit now
                result.completeExceptionally(queueFailure);
                return;
            }
            long remainingNanos = endNanos - System.nanoTime();
            AtomicBoolean released = new AtomicBoolean();
            Runnable releaseOnce =
                    () -> {
                        if (released.compareAndSet(false, true)) {
                            release(bytes);
                        }
                    };
            CompletableFuture<R> called =
                    Futures.started(() -> {
                        // it could be applied without a timely response
                        if (remainingNanos < minCallNanos) {
                            return CompletableFuture.failedFuture(queueTimeout());
                        }
                        // Release the capacity after the timeout, because the hedged attempt may
                        // need it.
                        Runnable cancelTimeout = timer.after(remainingNanos, releaseOnce);
                        CompletableFuture<R> started = call.apply(remainingNanos);
                        started.whenComplete((response, failure) -> cancelTimeout.run());
                        return started;
                    });
            called.whenComplete((response, failure) -> {
                releaseOnce.run();
                if (failure == null) {
                    result.complete(response);
                } else {
                    result.completeExceptionally(failure);
                }
            });
        });
        return result;
    }

    private static CallFailedException queueTimeout() {
        return new CallFailedException(QUEUE_TIMEOUT, false);
    }

    /**
     * Requests capacity.
     *
     * @return a permit. After it is granted, call {@link #release} when the request completes. To
     *     abandon the wait, complete it exceptionally; it then holds no capacity.
     */
    synchronized CompletableFuture<Void> acquire(long bytes) {
        if (waiting.isEmpty() && hasCapacityFor(bytes)) {
            inFlightBytes += bytes;
            return CompletableFuture.completedFuture(null);
        }
        Waiter next = new Waiter(bytes, new CompletableFuture<>());
        waiting.add(next);
        return next.permit();
    }

    /** Returns the total size of the requests in flight. */
    public synchronized long inFlightBytes() {
        return inFlightBytes;
    }

    /**
     * Releases capacity and admits queued requests. Only one thread grants permits at a time, which
     * avoids recursion if requests complete immediately.
     */
    void release(long bytes) {
        synchronized (this) {
            inFlightBytes -= bytes;
            if (granting) {
                return; // the granting thread will check again
            }
            granting = true;
        }
        for (Waiter next = next(); next != null; next = next()) {
            if (!next.permit().complete(null)) { // abandoned concurrently
                synchronized (this) {
                    inFlightBytes -= next.bytes();
                }
            }
        }
    }

    /** Admits the next request. Returns null, and ends the granting loop, if no request fits. */
    private synchronized @Nullable Waiter next() {
        while (!waiting.isEmpty() && waiting.element().permit().isDone()) { // abandoned
            waiting.remove();
        }
        if (waiting.isEmpty() || !hasCapacityFor(waiting.element().bytes())) {
            granting = false;
            return null;
        }
        Waiter first = waiting.remove();
        inFlightBytes += first.bytes();
        return first;
    }

    private boolean hasCapacityFor(long bytes) {
        return inFlightBytes == 0 || inFlightBytes + bytes <= MAX_IN_FLIGHT_BYTES;
    }
}
