package io.flaredb.net.flow;

import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Future;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * Runs delayed actions on one daemon thread. Thread-safe.
 *
 * <p>Actions must not block. Each action runs exactly once unless it is cancelled. Closing the
 * timer runs all pending actions on the closing thread, so that every operation completes.
 */
public final class Timer implements AutoCloseable {
    private final ScheduledThreadPoolExecutor executor;
    private final Set<OneShotTask> pending = ConcurrentHashMap.newKeySet();

    /** Starts the timer thread with the given name. */
    public Timer(String name) {
        this.executor =
                new ScheduledThreadPoolExecutor(
                        1,
                        task -> {
                            Thread thread = new Thread(task, name);
                            thread.setDaemon(true);
                            return thread;
                        });
        executor.setRemoveOnCancelPolicy(true);
        executor.prestartCoreThread(); // thread creation could fail later
    }

    /**
     * Schedules an action. If the timer is closed, runs the action immediately on the calling
     * thread.
     *
     * @return a handle that cancels and releases the action unless it has started
     */
    public Runnable after(long nanos, Runnable action) {
        OneShotTask oneShot = new OneShotTask(action);
        pending.add(oneShot);
        try {
            Future<?> scheduled = executor.schedule(oneShot, nanos, TimeUnit.NANOSECONDS);
            return () -> {
                if (oneShot.claim()) {
                    scheduled.cancel(false);
                }
            };
        } catch (RejectedExecutionException closed) {
            oneShot.run();
            return () -> {};
        }
    }

    /**
     * Returns whether actions now run immediately, so that an action must not reschedule itself.
     */
    public boolean isClosed() {
        return executor.isShutdown();
    }

    @Override
    public void close() {
        executor.shutdownNow();
        pending.forEach(OneShotTask::run);
    }

    private final class OneShotTask implements Runnable {
        private final Runnable action;
        private final AtomicBoolean started = new AtomicBoolean();

        OneShotTask(Runnable action) {
            this.action = action;
        }

        boolean claim() {
            return started.compareAndSet(false, true) && pending.remove(this);
        }

        @Override
        public void run() {
            if (claim()) {
                action.run();
            }
        }
    }
}
