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
 * Lets a store have so much of large requests at a time; the others wait here, in their order. gRPC
 * would send all at once, and the store have to keep them before it can refuse any. Thread-safe.
 */
public final class LargeRequestLimiter {
    /** From so many bytes on a request is large. */
    public static final int LARGE_BYTES = 64 * 1024;

    /** Two of the largest, with what is around their 16 MiB. A single one passes in any case. */
    private static final long MOST_BYTES = 34L << 20;

    /** Of the time for a request, the least that is for the call itself. */
    private static final int CALL_PART = 10;

    /** How a request ends whose turn does not come in time. */
    public static final Status OTHERS_CAME_FIRST =
            Status.DEADLINE_EXCEEDED.withDescription("has other large requests to answer first");

    // Guarded by this.
    private final Queue<Waiting> waiting = new ArrayDeque<>();
    private long underWayBytes;
    private boolean calling; // someone gives turns

    /**
     * @param turn also done if the request was given up
     */
    private record Waiting(long bytes, CompletableFuture<Void> turn) {}

    /**
     * Makes a call once it is its turn.
     *
     * @param patienceNanos how long both may take before another attempt is made
     * @param call gets what is left of that; may take longer
     * @return fails as the call does, or with a {@link CallFailedException} if its turn came late
     */
    public <A> CompletableFuture<A> send(
            long bytes, long patienceNanos, Timer timer, LongFunction<CompletableFuture<A>> call) {
        long endNanos = System.nanoTime() + patienceNanos;
        long leastNanos = patienceNanos / CALL_PART;
        CompletableFuture<A> result = new CompletableFuture<>();
        CompletableFuture<Void> turn = enter(bytes);
        try {
            if (!turn.isDone()) {
                timer.after(
                        patienceNanos - leastNanos,
                        () -> turn.completeExceptionally(othersCameFirst()));
            }
        } catch (Error e) { // there is no memory for that, say
            if (!turn.completeExceptionally(e)) {
                leave(bytes); // its turn came just now
            }
            throw e;
        }
        turn.whenComplete((come, tooLate) -> {
            if (tooLate != null) {
                leave(0); // those behind it may fit
                result.completeExceptionally(tooLate);
                return;
            }
            long leftNanos = endNanos - System.nanoTime();
            AtomicBoolean gone = new AtomicBoolean();
            Runnable giveBack =
                    () -> {
                        if (gone.compareAndSet(false, true)) {
                            leave(bytes);
                        }
                    };
            CompletableFuture<A> called =
                    Futures.started(() -> {
                        if (leftNanos < leastNanos) { // it would have an effect, and no answer
                            return CompletableFuture.failedFuture(othersCameFirst());
                        }
                        // The next attempt may need the room of one that is not answered.
                        Runnable forget = timer.after(leftNanos, giveBack);
                        CompletableFuture<A> begun = call.apply(leftNanos);
                        begun.whenComplete((answer, failure) -> forget.run());
                        return begun;
                    });
            called.whenComplete((answer, failure) -> {
                giveBack.run();
                if (failure == null) {
                    result.complete(answer);
                } else {
                    result.completeExceptionally(failure);
                }
            });
        });
        return result;
    }

    private static CallFailedException othersCameFirst() {
        return new CallFailedException(OTHERS_CAME_FIRST, false);
    }

    /**
     * Waits for a request's turn.
     *
     * @return to be followed by {@link #leave} once the request has ended; who gives up before
     *     completes it exceptionally, and need not leave
     */
    synchronized CompletableFuture<Void> enter(long bytes) {
        if (waiting.isEmpty() && hasRoomFor(bytes)) {
            underWayBytes += bytes;
            return CompletableFuture.completedFuture(null);
        }
        Waiting next = new Waiting(bytes, new CompletableFuture<>());
        waiting.add(next);
        return next.turn();
    }

    /** What is being sent, or waits for its answer. */
    public synchronized long underWayBytes() {
        return underWayBytes;
    }

    /** Gives the next ones their turn: one thread at a time, since they may end at once. */
    void leave(long bytes) {
        synchronized (this) {
            underWayBytes -= bytes;
            if (calling) {
                return; // who calls looks again
            }
            calling = true;
        }
        for (Waiting next = next(); next != null; next = next()) {
            if (!next.turn().complete(null)) { // given up this moment
                synchronized (this) {
                    underWayBytes -= next.bytes();
                }
            }
        }
    }

    /** Whose turn it is now; null: nobody's, and who asks calls no more. */
    private synchronized @Nullable Waiting next() {
        while (!waiting.isEmpty() && waiting.element().turn().isDone()) { // given up
            waiting.remove();
        }
        if (waiting.isEmpty() || !hasRoomFor(waiting.element().bytes())) {
            calling = false;
            return null;
        }
        Waiting first = waiting.remove();
        underWayBytes += first.bytes();
        return first;
    }

    private boolean hasRoomFor(long bytes) {
        return underWayBytes == 0 || underWayBytes + bytes <= MOST_BYTES;
    }
}
