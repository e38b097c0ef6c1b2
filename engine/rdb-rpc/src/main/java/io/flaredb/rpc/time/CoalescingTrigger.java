package io.flaredb.rpc.time;

import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicBoolean;

/** Queues a task on an executor, unless that task is already waiting there. Thread-safe. */
public final class CoalescingTrigger implements Runnable {
    private final AtomicBoolean queued = new AtomicBoolean();
    private final Executor executor;
    private final Runnable dequeueAndRun;

    public CoalescingTrigger(Executor executor, Runnable task) {
        this.executor = executor;
        this.dequeueAndRun =
                () -> {
                    queued.set(false);
                    task.run();
                };
    }

    @Override
    public void run() {
        if (queued.compareAndSet(false, true)) {
            try {
                executor.execute(dequeueAndRun);
            } catch (RuntimeException | Error e) {
                queued.set(false); // the executor may start its thread at the next call
                throw e;
            }
        }
    }
}
