package io.flaredb.server.transaction;

import io.flaredb.kv.command.Command;
import io.flaredb.kv.transaction.BlockedException;
import io.flaredb.kv.transaction.Footprint;
import io.flaredb.kv.transaction.LockSet;
import io.flaredb.kv.transaction.TransactionTable;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.TransactionPriority;
import io.flaredb.server.region.RegionErrors;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import java.util.function.LongSupplier;

/**
 * The part of the {@link LockWaitQueue} that belongs to one region. Confined to its thread unless
 * noted.
 */
final class RegionWaitQueue {
    private static final Duration CHECK_INTERVAL = Duration.ofMillis(10);
    private static final int MAX_READ_WAIT_MILLIS = 10_000;

    /**
     * A read that waits to reserve its keys.
     *
     * @param keys the footprint, indexed
     */
    record ReservingRead(
            TransactionPriority priority,
            Footprint footprint,
            LockSet keys,
            int sizeBytes,
            Semaphore budget,
            long startNanos,
            CompletableFuture<Boolean> granted) {
        long maxWaitNanos() {
            int millis = priority.getMaxWaitMs();
            return TimeUnit.MILLISECONDS.toNanos(
                    millis <= 0 ? MAX_READ_WAIT_MILLIS : Math.min(millis, MAX_READ_WAIT_MILLIS));
        }

        long runStartNanos() {
            return startNanos
                    - TimeUnit.MILLISECONDS.toNanos(
                            Integer.toUnsignedLong(priority.getElapsedMs()));
        }
    }

    private final TransactionTable table;
    private final ReadReservations reservations;
    private final ScheduledExecutorService thread;
    private final LongSupplier nanoClock;
    private final Duration maxWait;
    private final Consumer<RegionWaitQueue> onIdle;
    private final List<LockWaiter<?>> waiters = new ArrayList<>(); // in arrival order
    private final List<ReservingRead> reads = new ArrayList<>();
    private final AtomicBoolean wakeScheduled = new AtomicBoolean();
    private boolean timerScheduled;

    /** Whether a new transaction may have to wait for one of the waiters. */
    private volatile boolean isContended = true;

    RegionWaitQueue(
            TransactionTable table,
            ReadReservations reservations,
            ScheduledExecutorService thread,
            LongSupplier nanoClock,
            Duration maxWait,
            Consumer<RegionWaitQueue> onIdle) {
        this.table = table;
        this.reservations = reservations;
        this.thread = thread;
        this.nanoClock = nanoClock;
        this.maxWait = maxWait;
        this.onIdle = onIdle;
    }

    /**
     * Returns whether a command must join this queue even if its keys are not locked. Any thread.
     */
    boolean delays(Command command, WaitPolicy policy) {
        return (command instanceof Command.Prepare && (isContended || policy.priority() != 0))
                || conflictOf(command, policy) != ReadReservations.Conflict.NONE;
    }

    /** Any thread. */
    ReadReservations.Conflict conflictOf(Command command, WaitPolicy policy) {
        return reservations.isEmpty()
                ? ReadReservations.Conflict.NONE
                : reservations.conflictOf(Footprint.of(command), policy.priority());
    }

    void add(LockWaiter<?> waiter) {
        waiters.add(waiter);
        requestPass();
    }

    void add(ReservingRead read) {
        reads.add(read);
        requestPass();
    }

    private void requestPass() {
        table.onRelease(this::wake);
        wake();
        if (thread.isShutdown()) {
            runPass();
        }
    }

    /** Any thread. */
    private void wake() {
        if (wakeScheduled.compareAndSet(false, true)) {
            var unused = tryExecute(thread, this::runPass);
        }
    }

    static boolean tryExecute(Executor thread, Runnable task) {
        try {
            thread.execute(task);
            return true;
        } catch (RejectedExecutionException closed) {
            return false;
        }
    }

    /** Starts the writes before it grants reservations, so that they run between two of them. */
    private void runPass() {
        wakeScheduled.set(false);
        long nowNanos = nanoClock.getAsLong();
        reservations.removeEnded(table, nowNanos);
        waiters.forEach(waiter -> waiter.checkReservations(reservations, nowNanos));
        startUnblocked(nowNanos);
        reads.sort(Comparator.comparingLong(read -> read.priority().getTimestamp()));
        reads.forEach(read -> advance(read, nowNanos));
        reads.removeIf(read -> read.granted().isDone());
        waiters.removeIf(waiter ->
                waiter.result.isDone()
                        && !waiter.delayedByReservation
                        && !waiter.isCoolingDown(nowNanos)
                        && waiter.removed.complete(true));
        isContended =
                !waiters.stream()
                        .allMatch(waiter ->
                                waiter.result.isDone() || (waiter.isPrepare() && waiter.running));
        if (waiters.isEmpty() && reads.isEmpty() && reservations.isEmpty()) {
            onIdle.accept(this);
        } else {
            scheduleCheck();
        }
    }

    private void startUnblocked(long nowNanos) {
        LockSet ahead = new LockSet();
        for (LockWaiter<?> waiter : waiters) {
            if (!waiter.isPrepare()) {
                advance(waiter, false, nowNanos);
                if (!waiter.result.isDone() && !waiter.delayedByReservation) {
                    ahead.add(waiter.footprint);
                }
            }
        }
        // Unblocked transactions start together. Most of those on a contended key have already
        // lost, and learn that from one log entry.
        for (LockWaiter<?> waiter : waiters) {
            if (waiter.isPrepare() && waiter.isWaiting()) {
                advance(waiter, ahead.conflictsWith(waiter.footprint), nowNanos);
                if (waiter.isWaiting() && !waiter.delayedByReservation) {
                    ahead.add(waiter.footprint);
                }
            }
        }
    }

    private void scheduleCheck() {
        if (timerScheduled) {
            return;
        }
        timerScheduled = true;
        try {
            thread.schedule(
                    () -> {
                        timerScheduled = false;
                        runPass();
                    },
                    CHECK_INTERVAL.toNanos(),
                    TimeUnit.NANOSECONDS);
        } catch (RejectedExecutionException closed) {
            runPass();
        }
    }

    private <R> void advance(LockWaiter<R> waiter, boolean isBehindAnother, long nowNanos) {
        if (!waiter.isWaiting()) {
            return;
        }
        if (thread.isShutdown()) {
            waiter.reject();
        } else if (!isBehindAnother && waiter.isDue(nowNanos) && !table.blocks(waiter.footprint)) {
            waiter.start(nowNanos)
                    .whenComplete((response, failure) -> {
                        if (failure == null) {
                            if (waiter.command instanceof Command.Prepare part) {
                                reservations.onPrepared(waiter.policy.priority(), part.id());
                            }
                            waiter.result.complete(response);
                        } else if (!(Futures.unwrap(failure) instanceof BlockedException)
                                || !tryExecute(thread, () -> retry(waiter))) {
                            waiter.result.completeExceptionally(failure);
                        }
                        wake();
                    });
        } else if (waiter.hasTimedOut(maxWait, nowNanos)) {
            waiter.reject();
        }
    }

    private void retry(LockWaiter<?> waiter) {
        waiter.running = false;
        if (waiter.hasTimedOut(maxWait, nanoClock.getAsLong())) {
            waiter.reject();
        }
        requestPass();
    }

    private void advance(ReservingRead read, long nowNanos) {
        if (thread.isShutdown() || nowNanos - read.startNanos() > read.maxWaitNanos()) {
            read.granted()
                    .completeExceptionally(
                            RegionErrors.serverIsBusy(
                                    Duration.ZERO,
                                    "older transactions are waiting for the same keys"));
        } else if (!reservations.excludes(read.footprint(), read.priority().getTimestamp())
                && waiters.stream().noneMatch(write -> precedes(write, read, nowNanos))) {
            reservations.add(
                    read.priority(), read.footprint(), read.sizeBytes(), read.budget(), nowNanos);
            read.granted().complete(true);
        }
    }

    /** A run waits only for the writes that are older than itself, so such waits form no cycle. */
    private boolean precedes(LockWaiter<?> write, ReservingRead read, long nowNanos) {
        boolean isShared = !read.priority().getExclusive();
        boolean isEarlier =
                write.delayedByReservation
                        ? (isShared || write.isWaiting())
                                && write.startNanos - read.runStartNanos() < 0
                        : isShared
                                && write.isCoolingDown(nowNanos)
                                && write.startNanos - read.startNanos() < 0;
        return isEarlier
                && read.keys().conflictsWith(write.footprint)
                && !reservations.isReservedBy(read.priority().getTimestamp(), write.footprint);
    }
}
