package io.flaredb.client.concurrent;

import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Future;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * Runs actions later, on one daemon thread. Thread-safe.
 *
 * <p>An action must not block. Each runs exactly once, unless it is forgotten: closing runs those
 * still waiting at once, on the closing thread, so that no operation is left without an end.
 */
public final class Timer implements AutoCloseable {
    private final ScheduledThreadPoolExecutor thread;
    private final Set<Once> waiting = ConcurrentHashMap.newKeySet();

    /**
     * @param name of the thread
     */
    public Timer(String name) {
        this.thread =
                new ScheduledThreadPoolExecutor(
                        1,
                        task -> {
                            Thread created = new Thread(task, name);
                            created.setDaemon(true);
                            return created;
                        });
        thread.setRemoveOnCancelPolicy(true);
        thread.prestartCoreThread(); // later there may be none to be had
    }

    /**
     * Runs {@code action} after a pause; at once, on this thread, if the timer is closed.
     *
     * @return forgets the action, and what it holds, unless it has begun
     */
    public Runnable after(long nanos, Runnable action) {
        Once once = new Once(action);
        waiting.add(once);
        try {
            Future<?> planned = thread.schedule(once, nanos, TimeUnit.NANOSECONDS);
            return () -> {
                if (once.begins()) {
                    planned.cancel(false);
                }
            };
        } catch (RejectedExecutionException closed) {
            once.run();
            return () -> {};
        }
    }

    @Override
    public void close() {
        thread.shutdownNow();
        waiting.forEach(Once::run);
    }

    private final class Once implements Runnable {
        private final Runnable action;
        private final AtomicBoolean started = new AtomicBoolean();

        Once(Runnable action) {
            this.action = action;
        }

        boolean begins() {
            return started.compareAndSet(false, true) && waiting.remove(this);
        }

        @Override
        public void run() {
            if (begins()) {
                action.run();
            }
        }
    }
}
