package io.flaredb.client.internal.remote;

import com.google.common.util.concurrent.MoreExecutors;
import io.flaredb.net.HostAndPort;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Timer;
import io.grpc.MethodDescriptor;
import java.util.Comparator;
import java.util.HashMap;
import java.util.Map;
import java.util.NavigableSet;
import java.util.OptionalLong;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import org.jspecify.annotations.Nullable;

/**
 * Limits the calls of each method that await a store's response. The rest of a burst waits here,
 * and not in the connection or on the store's event loop, where renewals would wait behind it.
 * Thread-safe.
 *
 * <p>Calls with a shorter timeout go first, so a new watch passes those that reconnect. The queues
 * have at most one entry per operation or watch.
 */
final class CallLimiter {

    /** A call stops waiting when only this fraction of its timeout is left. */
    private static final int RESERVE_DIVISOR = 10;

    private record Destination(HostAndPort address, String method) {}

    private static final class Lane {
        final NavigableSet<Ticket> waiting =
                new TreeSet<>(
                        Comparator.<Ticket>comparingLong(ticket -> ticket.timeoutNanos)
                                .thenComparingLong(ticket -> ticket.sequence));
        int inFlight;
        OptionalLong lastSuccessNanos = OptionalLong.empty();
    }

    private final int maxInFlight;
    private final Timer timer;

    /** Admits waiting calls. It avoids recursion if they fail immediately. */
    private final Executor admissions = MoreExecutors.newSequentialExecutor(Runnable::run);

    /** Has only the lanes with calls in flight. Its monitor guards all lanes and tickets. */
    private final Map<Destination, Lane> lanes = new HashMap<>();

    private long nextSequence;

    CallLimiter(int maxInFlight, Timer timer) {
        this.maxInFlight = maxInFlight;
        this.timer = timer;
    }

    Ticket newTicket(HostAndPort address, MethodDescriptor<?, ?> method) {
        return new Ticket(new Destination(address, method.getFullMethodName()));
    }

    /** The place of one attempt. */
    final class Ticket {
        private final Destination destination;

        private final CompletableFuture<Boolean> admitted = new CompletableFuture<>();
        private long timeoutNanos;
        private long sequence;
        private @Nullable Lane queuedIn;
        private @Nullable Lane inFlightIn;
        private OptionalLong progressNanos = OptionalLong.empty();

        private Ticket(Destination destination) {
            this.destination = destination;
        }

        /**
         * Waits for capacity. Call it once.
         *
         * @return completes with false shortly before the deadline. After true, the caller must
         *     {@link #release} the ticket.
         */
        CompletableFuture<Boolean> await(Deadline deadline) {
            synchronized (lanes) {
                Lane lane = lanes.computeIfAbsent(destination, _ -> new Lane());
                if (lane.inFlight < maxInFlight) {
                    lane.inFlight++;
                    inFlightIn = lane;
                    return CompletableFuture.completedFuture(true);
                }
                timeoutNanos = deadline.timeoutNanos();
                sequence = nextSequence++;
                queuedIn = lane;
                lane.waiting.add(this);
            }
            long reserveNanos = deadline.timeoutNanos() / RESERVE_DIVISOR;
            timer.poll(
                    admitted,
                    deadline.remainingNanos() - reserveNanos,
                    () -> deadline.remainingNanos() - reserveNanos,
                    this::expire);
            return admitted;
        }

        /** Returns when a call that this ticket has waited for last succeeded. */
        OptionalLong progressNanos() {
            synchronized (lanes) {
                return queuedIn == null ? progressNanos : queuedIn.lastSuccessNanos;
            }
        }

        private void leaveQueue(Lane lane) {
            progressNanos = progressNanos();
            lane.waiting.remove(this);
            queuedIn = null;
        }

        private void expire() {
            synchronized (lanes) {
                if (queuedIn == null) {
                    return;
                }
                leaveQueue(queuedIn);
            }
            admitted.complete(false);
        }

        /** Passes the capacity to the next call. Idempotent. */
        void release(boolean succeeded) {
            Ticket next;
            synchronized (lanes) {
                Lane lane = inFlightIn;
                if (lane == null) {
                    return;
                }
                inFlightIn = null;
                if (succeeded) {
                    lane.lastSuccessNanos = OptionalLong.of(System.nanoTime());
                }
                if (lane.waiting.isEmpty()) {
                    if (--lane.inFlight == 0) {
                        lanes.remove(destination);
                    }
                    return;
                }
                next = lane.waiting.first();
                next.leaveQueue(lane);
                next.inFlightIn = lane;
            }
            admissions.execute(() -> next.admitted.complete(true));
        }
    }
}
