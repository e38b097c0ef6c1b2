package io.flaredb.it.simulation.world;

import java.util.ArrayDeque;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.AbstractExecutorService;
import java.util.concurrent.Callable;
import java.util.concurrent.Delayed;
import java.util.concurrent.FutureTask;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.ScheduledFuture;
import java.util.concurrent.TimeUnit;

/** Runs tasks in order, in virtual time. It ends only with its process. */
public final class SimulatedThread extends AbstractExecutorService
        implements ScheduledExecutorService {
    private final SimulatedProcess process;
    private final Step.Kind stepKind;
    private final Queue<Runnable> tasks = new ArrayDeque<>();
    private long busyUntilNanos;
    private int dueTasks; // including the running one, which may be held or preempted

    SimulatedThread(SimulatedProcess process, String name) {
        this.process = process;
        this.stepKind = new Step.Kind(name, Step.Type.THREAD);
    }

    /** Delays the tasks that are submitted from now on. */
    public void stall(long nanos) {
        busyUntilNanos = Math.max(busyUntilNanos, process.nanoTime() + nanos);
    }

    /** Runs the queued tasks now, for a caller that would wait for them. */
    public void drain() {
        while (!tasks.isEmpty()) {
            tasks.remove().run();
        }
    }

    @Override
    public void execute(Runnable task) {
        tasks.add(task);
        stall(process.world().latencyNanos());
        process.executeAfter(busyUntilNanos - process.nanoTime(), this::runNext);
    }

    private void runNext() {
        if (dueTasks++ == 0) {
            process.runStep(stepKind, this::runDue);
        }
    }

    private void runDue() {
        for (; dueTasks > 0; dueTasks--) {
            Runnable next = tasks.poll();
            if (next != null && process.isAlive()) {
                next.run();
            }
        }
    }

    @Override
    public ScheduledFuture<?> schedule(Runnable task, long delay, TimeUnit unit) {
        return scheduleWithFixedDelay(task, delay, 0, unit);
    }

    @Override
    public ScheduledFuture<?> scheduleWithFixedDelay(
            Runnable task, long initialDelay, long delay, TimeUnit unit) {
        TimedTask timed = new TimedTask(task, unit.toNanos(delay));
        timed.runAfter(unit.toNanos(initialDelay));
        return timed;
    }

    private final class TimedTask extends FutureTask<Boolean> implements ScheduledFuture<Boolean> {
        private final long periodNanos;
        private long dueNanos;

        TimedTask(Runnable task, long periodNanos) {
            super(task, true);
            this.periodNanos = periodNanos;
        }

        void runAfter(long nanos) {
            dueNanos = process.nanoTime() + nanos;
            if (nanos == 0) {
                execute(this);
            } else {
                process.after(nanos, () -> execute(this));
            }
        }

        @Override
        public void run() {
            if (periodNanos == 0) {
                super.run();
            } else if (runAndReset()) {
                runAfter(periodNanos);
            }
        }

        @Override
        protected void setException(Throwable failure) {
            process.world().fail("a timer failed", failure);
        }

        @Override
        public long getDelay(TimeUnit unit) {
            return unit.convert(dueNanos - process.nanoTime(), TimeUnit.NANOSECONDS);
        }

        @Override
        public int compareTo(Delayed other) {
            return Long.compare(
                    getDelay(TimeUnit.NANOSECONDS), other.getDelay(TimeUnit.NANOSECONDS));
        }
    }

    @Override
    public boolean isShutdown() {
        return !process.isAlive();
    }

    @Override
    public boolean isTerminated() {
        return isShutdown();
    }

    @Override
    public boolean awaitTermination(long timeout, TimeUnit unit) {
        return isTerminated();
    }

    @Override
    public void shutdown() {
        throw new UnsupportedOperationException();
    }

    @Override
    public List<Runnable> shutdownNow() {
        throw new UnsupportedOperationException();
    }

    @Override
    public <V> ScheduledFuture<V> schedule(Callable<V> task, long delay, TimeUnit unit) {
        throw new UnsupportedOperationException();
    }

    @Override
    public ScheduledFuture<?> scheduleAtFixedRate(
            Runnable task, long initialDelay, long period, TimeUnit unit) {
        throw new UnsupportedOperationException();
    }
}
