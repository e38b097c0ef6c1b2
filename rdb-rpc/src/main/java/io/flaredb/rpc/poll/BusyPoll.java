package io.flaredb.rpc.poll;

import java.nio.file.Path;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;

/**
 * Lets a thread that has run out of work look for more for up to a millisecond, before it sleeps.
 * To wake a processor takes up to 50 us in a virtual machine, and a write passes four threads. See
 * "Polling" in docs/performance/fast-path.md; Linux does likewise for its idle processors
 * (haltpoll).
 *
 * <p>Between two looks any other thread may have the processor. That costs more than it saves if
 * work seldom comes in time, or the other thread keeps the processor: one that sleeps gets it back
 * sooner. So a thread polls only while it has credit. Each poll in vain costs its time; each that
 * finds work earns 0.1 ms, and so do 10 ms that pass.
 *
 * <p>Nothing polls unless the process has {@linkplain #allow allowed} it. An instance belongs to
 * one thread.
 */
public final class BusyPoll {
    private static final long LONGEST_NANOS = TimeUnit.MILLISECONDS.toNanos(1);
    private static final long EARNED_NANOS = TimeUnit.MICROSECONDS.toNanos(100);

    /** Of the time that passes, one part in so many is credit. */
    private static final long PARTS = 100;

    /** Also the most that one poll costs: the whole process may have been stopped. */
    private static final long MOST_CREDIT_NANOS = TimeUnit.MILLISECONDS.toNanos(10);

    /** For the threads on a write's way: to clients, to other stores, to the log. */
    private static final Semaphore SEATS = new Semaphore(3);

    private static volatile boolean allowed;

    private final Semaphore seats;
    private final LongSupplier clockNanos;
    private long creditNanos;
    private long creditedNanos; // of the clock: the time until then has been counted

    /** Whether there is work. Never blocks. */
    public interface Look<E extends Exception> {
        boolean findsWork() throws E;
    }

    public BusyPoll() {
        this(SEATS, System::nanoTime);
    }

    /** With other seats and another clock, for tests. */
    BusyPoll(Semaphore seats, LongSupplier clockNanos) {
        this.seats = seats;
        this.clockNanos = clockNanos;
        this.creditedNanos = clockNanos.getAsLong();
    }

    /**
     * Lets threads of this process poll from now on, three at a time: under a steady load of some
     * thousand requests a second, they keep as many processors busy that nobody else wants.
     */
    public static void allow() {
        allowed = true;
    }

    /**
     * Whether this process has time to spare for it: several processors, and no quota of their time
     * that it would use up. Reads the files of Linux's control groups.
     */
    public static boolean isAffordable() {
        return Runtime.getRuntime().availableProcessors() > 1 && !CpuQuota.isSet(Path.of("/"));
    }

    /**
     * Looks again and again, if that is worth it.
     *
     * @return false: nothing was found, perhaps without a look; the caller sleeps as it would have
     */
    public <E extends Exception> boolean poll(Look<E> look) throws E {
        if (!allowed) {
            return false;
        }
        long startNanos = clockNanos.getAsLong();
        earn((startNanos - creditedNanos) / PARTS);
        creditedNanos = startNanos;
        if (creditNanos <= 0 || !seats.tryAcquire()) {
            return false;
        }
        try {
            return pollSince(startNanos, look);
        } finally {
            seats.release();
        }
    }

    @SuppressWarnings("ThreadPriorityCheck") // without it others wait, and all is lost again
    private <E extends Exception> boolean pollSince(long startNanos, Look<E> look) throws E {
        long tookNanos = 0;
        while (tookNanos < LONGEST_NANOS) {
            if (look.findsWork()) {
                earn(EARNED_NANOS);
                return true;
            }
            Thread.yield();
            tookNanos = clockNanos.getAsLong() - startNanos;
        }
        creditNanos -= Math.min(tookNanos, MOST_CREDIT_NANOS);
        return false;
    }

    private void earn(long nanos) {
        creditNanos = Math.min(creditNanos + nanos, MOST_CREDIT_NANOS);
    }
}
