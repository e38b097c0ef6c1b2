package io.flaredb.server.admission;

import io.flaredb.rpc.memory.InboundCall;
import io.flaredb.rpc.memory.MemoryBudget;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.NavigableSet;
import java.util.SequencedSet;
import java.util.TreeSet;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.function.IntSupplier;
import java.util.function.LongSupplier;

/**
 * Limits the requests of one kind that are in flight, and makes the others wait. Thread-safe.
 *
 * <p>The limit is a minimum plus the amount that has completed within the target delay. By Little's
 * law, it grows while requests take less than the target, and shrinks when they queue inside the
 * cluster. The connection with the least in flight is served first.
 */
public final class AdmissionQueue {
    static final long TARGET_NANOS = TimeUnit.MILLISECONDS.toNanos(200);

    /** A slower request stops counting against the limit, because it may wait for a lost region. */
    static final long MAX_HOLD_NANOS = TimeUnit.SECONDS.toNanos(1);

    /**
     * The bounds of a queue.
     *
     * @param reserveBytes additional capacity for connections that use less than their share
     * @param quantumBytes how much a connection starts in its turn. These responses then share a
     *     packet
     */
    record Limits(long minBytes, long maxBytes, long reserveBytes, long quantumBytes) {}

    /** Receives the decision on a request that has waited, on any thread. It must not block. */
    @FunctionalInterface
    public interface Waiter {
        void onDecision(boolean isAdmitted);
    }

    private static final long BLOCKED_NANOS = TimeUnit.SECONDS.toNanos(10);

    private enum State {
        NEW,
        WAITING,
        RUNNING,
        OVERDUE,
        ENDED
    }

    private final Limits limits;
    private final LongSupplier nanoClock;
    private final Executor sweeper;
    private final IntSupplier lagMillis;

    // Guarded by this, like the flows and tickets. The memory for open calls bounds their number.
    private final Map<Object, Flow> flows = new HashMap<>();
    private final NavigableSet<Flow> backlogged =
            new TreeSet<>((a, b) ->
                    a.inFlightBytes != b.inFlightBytes
                            ? Long.compare(a.inFlightBytes, b.inFlightBytes)
                            : Long.compare(a.turn, b.turn));
    private final SequencedSet<Ticket> running = new LinkedHashSet<>(); // oldest first
    private long inFlightBytes;
    private long usedReserveBytes;
    private double
            completedBytes; // decays exponentially, with the target delay as its time constant
    private long nowNanos;
    private long lastTurn;
    private volatile long blockedUntilNanos;
    private volatile boolean isSweepScheduled;

    /**
     * Above 1 while the event loops lag. Slow requests then mean overload, and not a lost region.
     */
    private double slowdown = 1;

    /**
     * @param sweeper runs a task after a short delay
     */
    AdmissionQueue(Limits limits, LongSupplier nanoClock, IntSupplier lagMillis, Executor sweeper) {
        this.lagMillis = lagMillis;
        this.limits = limits;
        this.nanoClock = nanoClock;
        this.sweeper = sweeper;
        this.nowNanos = nanoClock.getAsLong();
        this.blockedUntilNanos = nowNanos;
    }

    /**
     * Returns the ticket for a message, which must then call {@link Ticket#tryStart}.
     *
     * @param requests the number of requests in the message; at least 1
     * @param timeoutNanos {@link Long#MAX_VALUE} if there is no deadline
     */
    public Ticket newTicket(
            Object connection, int requests, long messageBytes, long timeoutNanos, Waiter waiter) {
        return new Ticket(connection, requests, messageBytes, timeoutNanos, waiter);
    }

    /** Returns whether requests have waited recently. */
    boolean isCongested() {
        return isSweepScheduled;
    }

    synchronized int waitingCount() {
        return backlogged.stream().mapToInt(flow -> flow.waiting.size()).sum();
    }

    private void advanceTime() {
        long now = nanoClock.getAsLong();
        completedBytes *= Math.exp((double) (nowNanos - now) / TARGET_NANOS);
        nowNanos = now;
    }

    private long limitBytes() {
        return Math.min(
                limits.maxBytes(), (long) ((double) limits.minBytes() / slowdown + completedBytes));
    }

    private boolean hasCapacityFor(Flow flow) {
        return inFlightBytes < limitBytes()
                || (usedReserveBytes < limits.reserveBytes()
                        && flow.inFlightBytes * flows.size() < limitBytes());
    }

    /** Returns the tickets whose waiters must be notified after the lock has been released. */
    private List<Ticket> startWaiting() {
        List<Ticket> decided = new ArrayList<>();
        while (!backlogged.isEmpty() && hasCapacityFor(backlogged.first())) {
            Flow flow = backlogged.first();
            long endBytes = flow.inFlightBytes + limits.quantumBytes();
            do {
                Ticket next = flow.waiting.getFirst();
                if (next.isLate()) {
                    next.leaveQueue();
                } else {
                    next.start();
                }
                decided.add(next);
            } while (!flow.waiting.isEmpty() && flow.inFlightBytes < endBytes);
        }
        return decided;
    }

    private void scheduleSweep() {
        if (!isSweepScheduled && !backlogged.isEmpty()) {
            sweeper.execute(this::sweep);
            isSweepScheduled = true;
        }
    }

    private void sweep() {
        List<Ticket> decided = new ArrayList<>();
        synchronized (this) {
            isSweepScheduled = false;
            scheduleSweep();
            advanceTime();
            slowdown =
                    Math.max(
                            1,
                            (double) TimeUnit.MILLISECONDS.toNanos(lagMillis.getAsInt())
                                    / TARGET_NANOS);
            while (!running.isEmpty()
                    && nowNanos - running.getFirst().sinceNanos
                            >= (long) (slowdown * MAX_HOLD_NANOS)) {
                Ticket overdue = running.removeFirst();
                overdue.count(-overdue.requests);
                overdue.state = State.OVERDUE;
                blockedUntilNanos = nowNanos + BLOCKED_NANOS;
            }
            for (Flow flow : backlogged) {
                for (Ticket ticket : flow.waiting) {
                    if (ticket.isLate()) {
                        decided.add(ticket);
                    }
                }
            }
            decided.forEach(Ticket::leaveQueue);
            decided.addAll(startWaiting());
        }
        decided.forEach(Ticket::notifyWaiter);
    }

    /** The requests of one connection. */
    private final class Flow {
        final Object connection;
        final SequencedSet<Ticket> waiting = new LinkedHashSet<>();
        long inFlightBytes;
        long turn = ++lastTurn;

        Flow(Object connection) {
            this.connection = connection;
        }

        /** Must follow every change of {@link #waiting}. */
        void update(long deltaBytes) {
            backlogged.remove(this);
            inFlightBytes += deltaBytes;
            if (deltaBytes > 0) {
                turn = ++lastTurn;
            }
            if (!waiting.isEmpty()) {
                backlogged.add(this);
            } else if (inFlightBytes == 0) {
                flows.remove(connection);
            }
        }
    }

    /** The place of one message in the queue, and then its share of the limit. */
    public final class Ticket {
        private final Object connection;
        private final long bytesPerRequest;
        private final long timeoutNanos;
        private final Waiter waiter;
        private State state = State.NEW;
        private int requests;
        private long sinceNanos; // in the current state
        private boolean isAdmitted;
        private boolean usesReserve;

        private Ticket(
                Object connection,
                int requests,
                long messageBytes,
                long timeoutNanos,
                Waiter waiter) {
            this.connection = connection;
            this.requests = requests;
            this.bytesPerRequest = MemoryBudget.REQUEST_OVERHEAD_BYTES + messageBytes / requests;
            this.timeoutNanos = timeoutNanos;
            this.waiter = waiter;
        }

        /** Returns whether the message is admitted immediately. Otherwise it waits. */
        public boolean tryStart() {
            synchronized (AdmissionQueue.this) {
                advanceTime();
                Flow flow = flow();
                if ((backlogged.isEmpty() || flow.inFlightBytes < backlogged.first().inFlightBytes)
                        && hasCapacityFor(flow)) {
                    start();
                    return true;
                }
                state = State.WAITING;
                sinceNanos = nowNanos;
                flow.waiting.add(this);
                flow.update(0);
                scheduleSweep();
                return false;
            }
        }

        /** Frees the capacity of requests that have been served, and raises the limit. */
        public void complete(int served) {
            release(served, true);
        }

        /** Leaves the queue, or frees the remaining capacity. Idempotent. */
        public void cancel() {
            release(Integer.MAX_VALUE, false);
        }

        /** Frees the capacity of requests that have not been served. */
        public void cancel(int unserved) {
            release(unserved, false);
        }

        /** Returns whether requests have recently waited behind overdue ones. */
        boolean isQueueBlocked() {
            return nanoClock.getAsLong() - blockedUntilNanos < 0;
        }

        private void release(int maxRequests, boolean wereServed) {
            List<Ticket> decided;
            synchronized (AdmissionQueue.this) {
                if (state == State.WAITING) {
                    leaveQueue();
                }
                if (state != State.RUNNING && state != State.OVERDUE) {
                    return;
                }
                advanceTime();
                int released = Math.min(maxRequests, requests);
                if (wereServed) { // A short timeout lowers the target delay to a quarter of it.
                    completedBytes +=
                            (double) (released * bytesPerRequest)
                                    * Math.clamp(timeoutNanos / (4.0 * TARGET_NANOS), 0, 1);
                }
                if (state == State.RUNNING) {
                    count(-released);
                }
                flow().update(-released * bytesPerRequest);
                requests -= released;
                if (requests == 0) {
                    state = State.ENDED;
                    running.remove(this);
                }
                decided = startWaiting();
            }
            decided.forEach(Ticket::notifyWaiter);
        }

        private Flow flow() {
            return flows.computeIfAbsent(connection, Flow::new);
        }

        private boolean isLate() {
            return nowNanos - sinceNanos > InboundCall.maxWaitNanos(timeoutNanos);
        }

        private void start() {
            state = State.RUNNING;
            sinceNanos = nowNanos;
            isAdmitted = true;
            usesReserve = inFlightBytes >= limitBytes();
            running.add(this);
            count(requests);
            Flow flow = flow();
            flow.waiting.remove(this);
            flow.update(requests * bytesPerRequest);
        }

        private void leaveQueue() {
            state = State.ENDED;
            flow().waiting.remove(this);
            flow().update(0);
        }

        private void count(int deltaRequests) {
            inFlightBytes += deltaRequests * bytesPerRequest;
            usedReserveBytes += usesReserve ? deltaRequests * bytesPerRequest : 0;
        }

        private void notifyWaiter() {
            waiter.onDecision(isAdmitted);
        }
    }
}
