package io.flaredb.runtime;

import java.time.Duration;
import java.util.concurrent.ScheduledFuture;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;

/**
 * An executor with one thread, whose periodic tasks run on ticks that the whole process shares. An
 * idle processor has cold caches, so tasks that wake together need less than half of the CPU time.
 * The thread exists only while there are tasks. Thread-safe.
 */
public final class TickExecutor extends ScheduledThreadPoolExecutor {
    /** The default heartbeat interval of a region. Other intervals should be multiples of it. */
    public static final Duration TICK = Duration.ofSeconds(1).dividedBy(3);

    private static final long KEEP_ALIVE_SECONDS = 20;

    /** All ticks restart together, because the rounded fractions of a second drift apart. */
    private static final long CYCLE_NANOS = TimeUnit.HOURS.toNanos(1);

    /** Servers on one machine share a clock. With the same ticks, they would split their votes. */
    private static final long PHASE_NANOS = ThreadLocalRandom.current().nextLong(CYCLE_NANOS);

    public TickExecutor(String threadName) {
        super(1, task -> newThread(threadName, task));
        setRemoveOnCancelPolicy(true);
        setKeepAliveTime(KEEP_ALIVE_SECONDS, TimeUnit.SECONDS);
        allowCoreThreadTimeOut(true);
    }

    private static Thread newThread(String name, Runnable task) {
        Thread thread = new Thread(task, name);
        thread.setDaemon(true);
        // The thread can outlive the application that has started it.
        thread.setContextClassLoader(TickExecutor.class.getClassLoader());
        return thread;
    }

    /** Shortens a delay so that it ends on a multiple of a tick. */
    public static long roundDown(long delayNanos, long tickNanos) {
        long end = System.nanoTime() + PHASE_NANOS + delayNanos;
        return delayNanos - Math.floorMod(end, CYCLE_NANOS) % tickNanos;
    }

    /** Returns the nanoseconds until the next multiple of an interval. */
    public static long untilNext(Duration interval) {
        return roundDown(interval.toNanos(), interval.toNanos());
    }

    /**
     * Runs a task on the multiples of the delay, and at once if the initial delay is 0. It skips a
     * multiple that follows the previous run by less than half of the delay.
     */
    @Override
    public ScheduledFuture<?> scheduleWithFixedDelay(
            Runnable task, long initialDelay, long delay, TimeUnit unit) {
        long nanos = unit.toNanos(delay);
        AtomicLong earliest =
                new AtomicLong(System.nanoTime() + unit.toNanos(initialDelay) - nanos / 2);
        Runnable unlessEarly =
                () -> {
                    if (System.nanoTime() - earliest.get() >= 0) {
                        task.run();
                        earliest.set(System.nanoTime() + nanos / 2);
                    }
                };
        if (initialDelay == 0) {
            execute(unlessEarly);
        }
        return scheduleAtFixedRate(
                unlessEarly, roundDown(nanos, nanos), nanos, TimeUnit.NANOSECONDS);
    }
}
