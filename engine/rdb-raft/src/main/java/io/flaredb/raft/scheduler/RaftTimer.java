package io.flaredb.raft.scheduler;

import io.flaredb.runtime.TickExecutor;
import java.time.Duration;
import java.util.concurrent.Executor;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.ScheduledFuture;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;

/**
 * The timer of all Raft groups in the process. Its thread only passes due tasks to their executors,
 * so a blocked group delays no other. Callers align their delays to common ticks, so that many
 * tasks share one wake-up. Thread-safe.
 */
public final class RaftTimer {
    private static final ScheduledExecutorService THREAD = new TickExecutor("raft-timer");

    private static final Executor BATCH_STARTER = new BatchingExecutor(1);

    /**
     * Runs the tasks of one tick on one worker. Each is scheduled separately, so the others move to
     * another worker if it blocks.
     */
    public static final Executor BATCHES =
            task -> BATCH_STARTER.execute(() -> RaftScheduler.run(task));

    private RaftTimer() {}

    /** Passes a task to an executor after a delay. Cancelling has no effect after that. */
    public static ScheduledFuture<?> schedule(Runnable task, long delayNanos, Executor executor) {
        return THREAD.schedule(() -> executor.execute(task), delayNanos, TimeUnit.NANOSECONDS);
    }

    /**
     * Runs a task periodically, until the result is cancelled. The task may block and throw. A run
     * is skipped if the previous one has not ended.
     */
    public static ScheduledFuture<?> repeat(Runnable task, Duration interval) {
        Semaphore idle = new Semaphore(1);
        Runnable run =
                () -> {
                    try {
                        task.run();
                    } finally {
                        idle.release();
                    }
                };
        long nanos = interval.toNanos();
        return THREAD.scheduleWithFixedDelay(
                () -> {
                    try {
                        if (idle.tryAcquire()) {
                            BATCHES.execute(run);
                        }
                    } catch (OutOfMemoryError _) { // would end the schedule
                        idle.release();
                    }
                },
                nanos,
                nanos,
                TimeUnit.NANOSECONDS);
    }
}
