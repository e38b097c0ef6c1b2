package io.flaredb.server.contention;

import io.flaredb.kv.transaction.TransactionTable;
import io.flaredb.net.flow.Futures;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * The {@link RegionWaitQueue}s of a store, and the thread that runs them. A region has a queue only
 * while it has waiters or reservations. Thread-safe.
 */
public final class WaitQueues implements AutoCloseable {
    private final ScheduledExecutorService thread;
    private final LongSupplier nanoClock;

    /** Changed only by the thread. */
    private final Map<TransactionTable, RegionWaitQueue> queues = new ConcurrentHashMap<>();

    /** Takes ownership of a serial executor whose timers follow the clock. */
    public WaitQueues(ScheduledExecutorService thread, LongSupplier nanoClock) {
        this.thread = thread;
        this.nanoClock = nanoClock;
    }

    @Nullable RegionWaitQueue find(TransactionTable table) {
        return queues.isEmpty() ? null : queues.get(table);
    }

    /** Runs an action on the thread, with a region's queue. Returns false after {@link #close}. */
    boolean execute(TransactionTable table, Consumer<RegionWaitQueue> action) {
        return Futures.tryExecute(thread, () -> action.accept(queueOf(table)));
    }

    private RegionWaitQueue queueOf(TransactionTable table) {
        return queues.computeIfAbsent(
                table,
                _ ->
                        new RegionWaitQueue(
                                table, thread, nanoClock, idle -> queues.remove(table, idle)));
    }

    /** Runs a task on the thread after a delay. Returns false after {@link #close}. */
    boolean schedule(Runnable task, Duration delay) {
        try {
            thread.schedule(task, delay.toNanos(), TimeUnit.NANOSECONDS);
            return true;
        } catch (RejectedExecutionException _) {
            return false;
        }
    }

    long nanoTime() {
        return nanoClock.getAsLong();
    }

    /** Rejects the waiting requests, and all later ones. Idempotent. */
    @Override
    public void close() {
        Futures.tryExecute(
                thread,
                () -> {
                    thread.shutdown();
                    queues.values().forEach(RegionWaitQueue::runPass);
                });
    }
}
