package io.flaredb.client.coordination;

import io.flaredb.client.concurrent.Futures;
import io.flaredb.client.concurrent.Timer;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Runs the state transitions of a client's locks one at a time. Thread-safe.
 *
 * <p>The loop has no thread: a thread that submits a task to an idle loop runs the queued tasks.
 * Tasks must not block. They hold no monitor, so they may call the client.
 */
final class CoordinationLoop {
    private static final System.Logger LOG = System.getLogger(CoordinationLoop.class.getName());

    private final Timer timer;

    // Each task stems from a response, a watch event or a timer, and all of these are bounded.
    private final Queue<Runnable> tasks = new ConcurrentLinkedQueue<>();
    private final AtomicInteger unfinished = new AtomicInteger();

    CoordinationLoop(Timer timer) {
        this.timer = timer;
    }

    void execute(Runnable task) {
        tasks.add(task);
        if (unfinished.getAndIncrement() > 0) {
            return;
        }
        do {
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
