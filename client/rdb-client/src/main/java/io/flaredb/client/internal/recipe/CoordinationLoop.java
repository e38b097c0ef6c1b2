package io.flaredb.client.internal.recipe;

import io.flaredb.net.flow.Futures;
import io.flaredb.net.flow.Timer;
import java.time.Duration;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Executor;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Runs the state transitions of a client's locks one at a time. Thread-safe.
 *
 * <p>The loop has no thread: a thread that submits a task to an idle loop runs the queued tasks.
 * That may be a network or timer thread, so it passes a long backlog to a temporary thread. Tasks
 * must not block. They hold no monitor, so they may call the client.
 */
final class CoordinationLoop {
    private static final System.Logger LOG = System.getLogger(CoordinationLoop.class.getName());

    private static final int MAX_TASKS_PER_CALLER = 256;

    private final Timer timer;

    /** Has at most one task. Its thread exits when idle, so it needs no shutdown. */
    private final Executor backlogThread =
            new ThreadPoolExecutor(
                    0,
                    1,
                    1,
                    TimeUnit.SECONDS,
                    new LinkedBlockingQueue<>(),
                    Thread.ofPlatform().daemon().name("flaredb-lock-backlog").factory());

    // Each task stems from a response, a watch event or a timer, and all of these are bounded.
    private final Queue<Runnable> tasks = new ConcurrentLinkedQueue<>();
    private final AtomicInteger unfinished = new AtomicInteger();

    CoordinationLoop(Timer timer) {
        this.timer = timer;
    }

    void execute(Runnable task) {
        tasks.add(task);
        if (unfinished.getAndIncrement() == 0) {
            runTasks(MAX_TASKS_PER_CALLER);
        }
    }

    private void runTasks(long limit) {
        long started = 0;
        do {
            if (started++ == limit) {
                Futures.dispatch(backlogThread, () -> runTasks(Long.MAX_VALUE));
                return;
            }
            try {
                tasks.remove().run();
            } catch (RuntimeException | Error e) { // the other locks must keep working
                LOG.log(System.Logger.Level.ERROR, "a lock operation failed unexpectedly", e);
            }
        } while (unfinished.decrementAndGet() > 0);
    }

    /** Runs one of two tasks when a future completes. */
    <T extends @Nullable Object> void when(
            CompletableFuture<T> future, Consumer<T> onSuccess, Consumer<Throwable> onFailure) {
        future.whenComplete((value, error) ->
                execute(() -> {
                    if (error == null) {
                        onSuccess.accept(value);
                    } else {
                        onFailure.accept(Futures.unwrap(error));
                    }
                }));
    }

    /** Runs a task after a delay, unless it is cancelled or the client is closed. */
    Delay after(long nanos, Runnable task) {
        Delay delay = new Delay();
        delay.cancelTimer =
                timer.after(
                        nanos,
                        () ->
                                execute(() -> {
                                    if (delay.pending && !timer.isClosed()) {
                                        delay.pending = false;
                                        task.run();
                                    }
                                }));
        return delay;
    }

    /**
     * Returns a future that completes after a cleanup or after a timeout, whichever is first. The
     * cleanup continues in the background. May be called on any thread.
     */
    CompletableFuture<Void> awaitAtMost(CompletableFuture<Void> cleanup, Duration timeout) {
        CompletableFuture<Void> wait = cleanup.copy();
        timer.poll(wait, timeout.toNanos(), () -> 0, () -> wait.complete(null));
        return wait;
    }

    /** A scheduled task. Confined to the loop, so a cancelled task never runs. */
    static final class Delay {
        private boolean pending = true;
        private Runnable cancelTimer = () -> {};

        /** Returns a delay that is already over. */
        static Delay none() {
            Delay delay = new Delay();
            delay.pending = false;
            return delay;
        }

        boolean isPending() {
            return pending;
        }

        void cancel() {
            pending = false;
            cancelTimer.run();
        }
    }
}
