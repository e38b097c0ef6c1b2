package io.flaredb.client.internal.watcher;

import io.flaredb.net.flow.Futures;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;

/**
 * Runs the work of one watch, one step at a time, on the threads of its {@link WatchManager}.
 * Thread-safe.
 *
 * <p>A plain sequential executor would not do: the loop changes its pool once the listener may
 * block, yields to other watches, and pauses with queued tasks while a consumer is not ready.
 */
final class WatcherLoop {
    /** After this many steps, a loop yields its thread if other loops are waiting. */
    private static final int STEPS_BEFORE_YIELD = 64;

    /** The watch that a loop runs. */
    interface Work {
        /** Returns whether the next step needs a listener thread. */
        boolean mayBlock();

        /** Returns false if no step is possible until the next {@link WatcherLoop#resume}. */
        boolean step();

        void fail(Throwable failure);

        /** Runs instead of the steps once the loop has ended. */
        void afterEnd();
    }

    private final WatchManager manager;
    private final Work work;
    private final Queue<Runnable> tasks = new ConcurrentLinkedQueue<>();
    private final AtomicInteger wakeups = new AtomicInteger(); // positive while a thread runs
    private final AtomicBoolean ended = new AtomicBoolean();

    WatcherLoop(WatchManager manager, Work work) {
        this.manager = manager;
        this.work = work;
    }

    /** Submits one of two tasks when a future completes. */
    <T> void then(
            CompletableFuture<T> future, Consumer<T> onSuccess, Consumer<Throwable> onFailure) {
        future.whenComplete((value, error) ->
                submit(
                        error == null
                                ? () -> onSuccess.accept(value)
                                : () -> onFailure.accept(Futures.unwrap(error))));
    }

    void submit(Runnable task) {
        if (!ended.get()) {
            tasks.add(task);
            resume();
        }
    }

    void resume() {
        if (wakeups.getAndIncrement() == 0) {
            schedule();
        }
    }

    private void schedule() {
        boolean mayBlock = work.mayBlock();
        manager.execute(() -> run(mayBlock), mayBlock);
    }

    private void run(boolean onListenerThread) {
        long steps = 0;
        for (int seen = wakeups.get(); seen != 0; seen = wakeups.addAndGet(-seen)) {
            try {
                boolean advanced = true;
                while (advanced && !ended.get()) {
                    if ((!onListenerThread && work.mayBlock())
                            || (++steps > STEPS_BEFORE_YIELD
                                    && manager.hasWaitingWatchers(onListenerThread))) {
                        schedule(); // wakeups stays positive
                        return;
                    }
                    advanced = work.step();
                }
            } catch (RuntimeException | Error e) {
                work.fail(e);
            }
            if (ended.get()) {
                if (!onListenerThread && work.mayBlock()) {
                    schedule();
                    return;
                }
                tasks.clear();
                work.afterEnd();
            }
        }
    }

    /** Runs the oldest task as part of a step. Returns false if there is none. */
    boolean runNextTask() {
        Runnable task = tasks.poll();
        if (task != null) {
            task.run();
        }
        return task != null;
    }

    /** Stops the steps and drops the tasks. Returns false if the loop has already ended. */
    boolean end() {
        return ended.compareAndSet(false, true);
    }

    boolean isEnded() {
        return ended.get();
    }
}
