package io.flaredb.server.contention;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledFuture;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;

/** A real thread whose timers follow a clock that the test advances. */
final class ManualThread extends ScheduledThreadPoolExecutor {
    private record ManualTimer(long dueNanos, Runnable task, Future<?> handle) {}

    private final List<ManualTimer> timers = new CopyOnWriteArrayList<>();
    private final AtomicLong nowNanos = new AtomicLong();
    private final AtomicLong submitted = new AtomicLong();

    ManualThread() {
        super(1);
        setExecuteExistingDelayedTasksAfterShutdownPolicy(false);
    }

    long nanoTime() {
        return nowNanos.get();
    }

    @Override
    public ScheduledFuture<?> schedule(Runnable task, long delay, TimeUnit unit) {
        if (delay <= 0) {
            submitted.incrementAndGet();
            return super.schedule(task, 0, unit);
        }
        ScheduledFuture<?> handle = super.schedule(() -> {}, 1, TimeUnit.DAYS);
        timers.add(new ManualTimer(nanoTime() + unit.toNanos(delay), task, handle));
        return handle;
    }

    /** Returns when the thread has no task left. */
    void settle() {
        long before;
        do {
            before = submitted.get();
            CompletableFuture.runAsync(() -> {}, this).join();
        } while (submitted.get() != before + 1);
    }

    void advance(long nanos) {
        advanceTo(nanoTime() + nanos);
    }

    /** Sets the clock, and runs the timers that are due. */
    void advanceTo(long timeNanos) {
        settle();
        nowNanos.set(timeNanos);
        for (ManualTimer timer : timers) {
            if (timer.dueNanos() <= timeNanos && timer.handle().cancel(false)) {
                execute(timer.task());
            }
        }
        settle();
    }

    List<Duration> timerDelays() {
        return timers.stream()
                .filter(timer -> !timer.handle().isDone())
                .map(timer -> Duration.ofNanos(timer.dueNanos() - nanoTime()))
                .toList();
    }
}
