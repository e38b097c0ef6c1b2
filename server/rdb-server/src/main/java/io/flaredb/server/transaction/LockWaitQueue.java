package io.flaredb.server.transaction;

import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.command.RaftCommandCodec;
import io.flaredb.kv.transaction.BlockedException;
import io.flaredb.kv.transaction.Footprint;
import io.flaredb.kv.transaction.LockSet;
import io.flaredb.kv.transaction.TransactionTable;
import io.flaredb.net.flow.Futures;
import io.flaredb.rpc.monitor.MetricGroup;
import io.flaredb.server.admission.RequestMemoryBudget;
import io.flaredb.server.admission.TieredMemoryBudget;
import io.micrometer.core.instrument.Timer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.LongSupplier;
import java.util.function.Supplier;

/**
 * Delays the requests that conflict with the locks of a transaction until those are released. A
 * request that waits too long, or does not fit in the memory budget, fails with ServerIsBusy.
 *
 * <p>A transaction also waits for conflicting plain requests and earlier transactions in the queue.
 * A steady stream of transactions therefore cannot starve a write or a scan. The queue affects only
 * fairness: the state machine enforces the locks. Never blocks. Thread-safe.
 */
public final class LockWaitQueue {
    /** Below the default hedge delay of a client. */
    static final Duration MAX_WAIT = Duration.ofMillis(500);

    /**
     * An extension blocks commands without a lock, so only another log entry shows when they may
     * run.
     */
    private static final Duration EXTENSION_RETRY_DELAY = Duration.ofMillis(100);

    private final ScheduledExecutorService thread;
    private final LongSupplier nanoClock;
    private final TieredMemoryBudget budget;
    private final Duration maxWait;
    private final Timer waitTime;

    /** The regions that have waiters. Changed only by the thread. */
    private final Map<TransactionTable, RegionQueue> queues = new ConcurrentHashMap<>();

    LockWaitQueue(
            ScheduledExecutorService thread,
            LongSupplier nanoClock,
            long maxBytes,
            Duration maxWait,
            MetricGroup metrics) {
        this.thread = thread;
        this.nanoClock = nanoClock;
        this.budget = new TieredMemoryBudget(maxBytes);
        this.maxWait = maxWait;
        this.waitTime =
                metrics.timer(
                        "flaredb.transaction.lock.wait",
                        "Duration of the requests that were queued for the locks of transactions");
    }

    /**
     * Proposes a command once its keys are unlocked.
     *
     * @param proposal is repeated if it fails with {@link BlockedException}
     */
    public <R> CompletableFuture<R> write(
            TransactionTable table, Command command, Supplier<CompletableFuture<R>> proposal) {

        if (command instanceof Command.Decide
                || (command instanceof Command.Prepare retry && table.part(retry.id()) != null)) {
            return proposal.get(); // the transaction already has its locks
        }
        RegionQueue queue = command instanceof Command.Prepare ? queues.get(table) : null;
        if ((queue != null && queue.isContended)
                || (table.hasLocks() && table.blocks(Footprint.of(command)))) {
            return enqueue(table, command, proposal);
        }
        return proposal.get()
                .exceptionallyCompose(failure ->
                        isBlocked(failure)
                                ? enqueue(table, command, proposal)
                                : CompletableFuture.failedFuture(failure));
    }

    /**
     * Starts a read once its keys have no intents, and delays new ones until it has completed.
     *
     * @param read must not block. It is repeated if it fails with {@link BlockedException}.
     */
    public <R> CompletableFuture<R> read(
            TransactionTable table,
            Footprint footprint,
            int retainedBytes,
            Supplier<CompletableFuture<R>> read) {
        return enqueue(table, new Waiter<>(footprint, false, Duration.ZERO, read), retainedBytes);
    }

    /**
     * Completes when storage has every transaction on these keys that had committed before the
     * call.
     */
    public CompletableFuture<?> awaitIntents(
            TransactionTable table, Footprint footprint, int retainedBytes) {
        CompletableFuture<Boolean> done = CompletableFuture.completedFuture(true);
        return table.blocks(footprint) ? read(table, footprint, retainedBytes, () -> done) : done;
    }

    private <R> CompletableFuture<R> enqueue(
            TransactionTable table, Command command, Supplier<CompletableFuture<R>> proposal) {
        return enqueue(
                table,
                new Waiter<>(
                        Footprint.of(command),
                        command instanceof Command.Prepare,
                        command instanceof Command.Extension
                                ? EXTENSION_RETRY_DELAY
                                : Duration.ZERO,
                        proposal),
                RaftCommandCodec.sizeOf(new RaftCommand.Write(command)));
    }

    private <R> CompletableFuture<R> enqueue(
            TransactionTable table, Waiter<R> waiter, int sizeBytes) {
        RequestMemoryBudget reserved = budget.tryReserve(sizeBytes, false);
        if (reserved == null) {
            return CompletableFuture.failedFuture(new BlockedException());
        }
        if (!tryExecute(() -> queues.computeIfAbsent(table, RegionQueue::new).add(waiter))) {
            waiter.reject();
        }
        return waiter.result.whenComplete((_, _) -> {
            reserved.release(sizeBytes);
            waitTime.record(waiter.waited());
        });
    }

    private boolean tryExecute(Runnable task) {
        try {
            thread.execute(task);
            return true;
        } catch (RejectedExecutionException closed) {
            return false;
        }
    }

    private static boolean isBlocked(Throwable failure) {
        return Futures.unwrap(failure) instanceof BlockedException;
    }

    private final class Waiter<R> {
        final Footprint footprint;
        final boolean isPrepare;
        final Duration retryDelay;
        final Supplier<CompletableFuture<R>> operation;
        final CompletableFuture<R> result = new CompletableFuture<>();
        final long startNanos = nanoClock.getAsLong();
        boolean running; // confined to the thread
        Duration nextAttempt = Duration.ZERO; // since the start; confined to the thread

        Waiter(
                Footprint footprint,
                boolean isPrepare,
                Duration retryDelay,
                Supplier<CompletableFuture<R>> operation) {
            this.footprint = footprint;
            this.isPrepare = isPrepare;
            this.retryDelay = retryDelay;
            this.operation = operation;
        }

        Duration waited() {
            return Duration.ofNanos(nanoClock.getAsLong() - startNanos);
        }

        void reject() {
            result.completeExceptionally(new BlockedException());
        }
    }

    /**
     * The waiters of one region, in arrival order. Confined to the thread, except for {@link
     * #wake}.
     */
    private final class RegionQueue {
        private static final int TIMEOUT_CHECKS_PER_WAIT = 10;

        private final TransactionTable table;
        private final List<Waiter<?>> waiters = new ArrayList<>();
        private final AtomicBoolean wakeScheduled = new AtomicBoolean();
        private boolean timerScheduled;

        /** Whether a new transaction may have to wait for one of the waiters. */
        private volatile boolean isContended = true;

        RegionQueue(TransactionTable table) {
            this.table = table;
        }

        void add(Waiter<?> waiter) {
            table.onRelease(this::wake);
            waiters.add(waiter);
            requestPass();
        }

        private void requestPass() {
            wake();
            if (thread.isShutdown()) {
                runUnblocked();
            }
        }

        void wake() {
            if (wakeScheduled.compareAndSet(false, true)) {
                var _ = tryExecute(this::runUnblocked);
            }
        }

        private void runUnblocked() {
            wakeScheduled.set(false);
            LockSet ahead = new LockSet();
            for (Waiter<?> waiter : waiters) {
                if (!waiter.isPrepare) {
                    advance(waiter, false);
                    if (!waiter.result.isDone()) {
                        ahead.add(waiter.footprint);
                    }
                }
            }
            // Unblocked transactions start together. Most of those on a contended key have already
            // lost, and learn that from one log entry.
            for (Waiter<?> waiter : waiters) {
                if (waiter.isPrepare && !waiter.running) {
                    advance(waiter, ahead.conflictsWith(waiter.footprint));
                    if (!waiter.running && !waiter.result.isDone()) {
                        ahead.add(waiter.footprint);
                    }
                }
            }
            waiters.removeIf(waiter -> waiter.result.isDone());
            isContended = !waiters.stream().allMatch(waiter -> waiter.isPrepare && waiter.running);
            if (waiters.isEmpty()) {
                if (queues.remove(table, this)) {
                    table.onRelease(() -> {});
                }
            } else {
                scheduleTimeoutCheck();
            }
        }

        private void scheduleTimeoutCheck() {
            if (timerScheduled) {
                return;
            }
            timerScheduled = true;
            try {
                thread.schedule(
                        () -> {
                            timerScheduled = false;
                            runUnblocked();
                        },
                        maxWait.toNanos() / TIMEOUT_CHECKS_PER_WAIT,
                        TimeUnit.NANOSECONDS);
            } catch (RejectedExecutionException closed) {
                runUnblocked();
            }
        }

        private <R> void advance(Waiter<R> waiter, boolean isBehindAnother) {
            if (waiter.running) {
                return;
            }
            if (thread.isShutdown() || waiter.waited().compareTo(maxWait) > 0) {
                waiter.reject();
            } else if (!isBehindAnother
                    && waiter.waited().compareTo(waiter.nextAttempt) >= 0
                    && !table.blocks(waiter.footprint)) {
                waiter.nextAttempt = waiter.waited().plus(waiter.retryDelay);
                waiter.running = true;
                Futures.started(waiter.operation)
                        .whenComplete((response, failure) -> {
                            if (failure == null) {
                                waiter.result.complete(response);
                            } else if (!isBlocked(failure)
                                    || !tryExecute(() -> {
                                        waiter.running = false;
                                        requestPass();
                                    })) {
                                waiter.result.completeExceptionally(failure);
                            }
                            wake();
                        });
            }
        }
    }
}
