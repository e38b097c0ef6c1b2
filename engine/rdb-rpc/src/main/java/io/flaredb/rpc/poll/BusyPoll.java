package io.flaredb.rpc.poll;

import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;

/**
 * Lets an idle thread poll for work for up to one millisecond before it blocks.
 *
 * <p>Waking a CPU core takes up to 50 microseconds in a virtual machine, and a write passes through
 * four threads. Polling avoids these wake-ups, as Linux's haltpoll does for idle cores.
 *
 * <p>The thread yields between checks. Polling is a net loss if work rarely arrives in time, or if
 * another thread then keeps the core, because the scheduler favors a thread that blocked. A thread
 * therefore polls only while it has credit. An unsuccessful poll costs its duration. A successful
 * poll earns 0.1 ms, and so does every 10 ms of elapsed time.
 *
 * <p>Polling is disabled until the process calls {@link #allow}. An instance is confined to one
 * thread.
 */
public final class BusyPoll {
    private static final long MAX_POLL_NANOS = TimeUnit.MILLISECONDS.toNanos(1);
    private static final long SUCCESS_CREDIT_NANOS = TimeUnit.MICROSECONDS.toNanos(100);

    /** Elapsed time divided by this value is added to the credit. */
    private static final long ELAPSED_TIME_DIVISOR = 100;

    /** Also caps the cost of one poll, which can appear very long if the process was paused. */
    private static final long MAX_CREDIT_NANOS = TimeUnit.MILLISECONDS.toNanos(10);

    /**
     * One permit for each thread on the write path: client I/O, replication I/O and the Raft log.
     */
    private static final Semaphore PERMITS = new Semaphore(3);

    private static volatile boolean allowed;

    private final Semaphore permits;
    private final LongSupplier clockNanos;
    private long creditNanos;
    private long creditedNanos; // The clock reading up to which elapsed time has been credited.

    /** Checks whether work is available. Must not block. */
    public interface WorkCheck<E extends Exception> {
        boolean hasWork() throws E;
    }

    public BusyPoll() {
        this(PERMITS, System::nanoTime);
    }

    /** Visible for tests. */
    BusyPoll(Semaphore permits, LongSupplier clockNanos) {
        this.permits = permits;
        this.clockNanos = clockNanos;
        this.creditedNanos = clockNanos.getAsLong();
    }

    /**
     * Enables polling in this process, for at most three threads at a time. Under a steady load of
     * a few thousand requests per second, they keep up to three otherwise idle cores busy.
     */
    public static void allow() {
        allowed = true;
    }

    /**
     * Polls for work if polling is enabled and this thread has credit.
     *
     * @return true if work is available; false if the caller should block as usual
     */
    public <E extends Exception> boolean poll(WorkCheck<E> check) throws E {
        if (!allowed) {
            return false;
        }
        long startNanos = clockNanos.getAsLong();
        addCredit((startNanos - creditedNanos) / ELAPSED_TIME_DIVISOR);
        creditedNanos = startNanos;
        if (creditNanos <= 0 || !permits.tryAcquire()) {
            return false;
        }
        try {
            return pollSince(startNanos, check);
        } finally {
            permits.release();
        }
    }

    // Without yielding, polling would delay runnable threads.
    @SuppressWarnings("ThreadPriorityCheck")
    private <E extends Exception> boolean pollSince(long startNanos, WorkCheck<E> check) throws E {
        long elapsedNanos = 0;
        while (elapsedNanos < MAX_POLL_NANOS) {
            if (check.hasWork()) {
                addCredit(SUCCESS_CREDIT_NANOS);
                return true;
            }
            Thread.yield();
            elapsedNanos = clockNanos.getAsLong() - startNanos;
        }
        creditNanos -= Math.min(elapsedNanos, MAX_CREDIT_NANOS);
        return false;
    }

    private void addCredit(long nanos) {
        creditNanos = Math.min(creditNanos + nanos, MAX_CREDIT_NANOS);
    }
}
