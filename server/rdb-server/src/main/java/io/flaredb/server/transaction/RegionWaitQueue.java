package io.flaredb.server.transaction;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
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
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * The part of the {@link LockWaitQueue} that belongs to one region. Confined to its thread unless
 * noted.
 */
final class RegionWaitQueue {
    private static final Duration CHECK_INTERVAL = Duration.ofMillis(10);

    /**
     * A read that waits to reserve its keys.
     *
     * @param keys the footprint, indexed
     * @param granted completes with whether writes in flight may still change the keys
     */
    private record WaitingRead(
            ReservingRead read, Rank rank, LockSet keys, CompletableFuture<Boolean> granted) {}

    private record Swap(List<Bytes> keys, long version) {}

    private final TransactionTable table;
    private final ReadReservations reservations;
    private final ScheduledExecutorService thread;
    private final LongSupplier nanoClock;
    private final Duration maxWait;
    private final Consumer<RegionWaitQueue> onIdle;
    private final List<LockWaiter<?>> waiters = new ArrayList<>(); // in arrival order
    private final List<WaitingRead> reads = new ArrayList<>();
    private final AtomicBoolean wakeScheduled = new AtomicBoolean();
    private boolean timerScheduled;
    private long lastArrival;

    /** The write of an update, during the pass that hands its key to the next one. */
    private @Nullable Swap lastSwap;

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
        return (command instanceof Command.Prepare && (isContended || policy.hasPriority()))
                || conflictOf(command, policy) != ReadReservations.Conflict.NONE;
    }

    /** Any thread. */
    ReadReservations.Conflict conflictOf(Command command, WaitPolicy policy) {
        return reservations.isEmpty()
                ? ReadReservations.Conflict.NONE
                : reservations.conflictOf(Footprint.of(command), policy);
    }

    /** Any thread. */
    Rank rankOfHolder(long id, Command write) {
        Rank rank = reservations.rankOf(id);
        return reservations.isReservedBy(rank, Footprint.of(write)) ? rank : Rank.NONE;
    }

    /**
     * Ends the reservation of an update whose write has been applied.
     *
     * @param version the key's version if the write has swapped it, and otherwise 0
     */
    void release(Rank rank, Command write, long version) {
        if (reservations.release(rank) && version != 0) {
            lastSwap = new Swap(write.keys(), version);
        }
        runPass();
        lastSwap = null;
    }

    /** Any thread. */
    void endScan(TransactionPriority priority, KeyRange reserved, @Nullable KeyRange read) {
        reservations.endScan(priority, reserved, read);
        wake();
    }

    void add(LockWaiter<?> waiter) {
        waiters.add(waiter);
        requestPass();
    }

    void add(ReservingRead read, CompletableFuture<Boolean> granted) {
        LockSet keys = new LockSet();
        keys.add(read.footprint());
        reads.add(new WaitingRead(read, rankOf(read), keys, granted));
        requestPass();
    }

    /** A retried or hedged read keeps the rank of its first request. */
    private Rank rankOf(ReservingRead read) {
        long id = read.priority().getTimestamp();
        if (!read.priority().getByArrival()) {
            return new Rank(id, 0);
        }
        Rank known =
                reads.stream()
                        .filter(each -> each.read().priority().getTimestamp() == id)
                        .map(WaitingRead::rank)
                        .findFirst()
                        .orElseGet(() -> reservations.rankOf(id));
        return known.equals(Rank.NONE)
                ? new Rank(youngestContender(read.footprint()).timestamp(), ++lastArrival)
                : known;
    }

    private Rank youngestContender(Footprint read) {
        Footprint write = new Footprint(List.of(), read.readKeys(), Set.of(), read.ranges(), true);
        LockSet written = new LockSet();
        written.add(write);
        List<Rank> ranks = new ArrayList<>(reservations.ranksAgainst(write));
        reads.stream()
                .filter(each -> each.keys().conflictsWith(write))
                .forEach(each -> ranks.add(each.rank()));
        waiters.stream()
                .filter(each -> each.policy.hasPriority() && written.conflictsWith(each.footprint))
                .forEach(each -> ranks.add(each.policy.rank()));
        ranks.add(new Rank(0, 0));
        return Collections.max(ranks);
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
        reads.sort(Comparator.comparing(WaitingRead::rank));
        reads.forEach(read -> advance(read, nowNanos));
        reads.removeIf(each -> each.granted().isDone() && !each.read().awaitsRetry(nowNanos));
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
                                reservations.onPrepared(waiter.policy.rank(), part.id());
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

    private void advance(WaitingRead waiting, long nowNanos) {
        ReservingRead read = waiting.read();
        if (thread.isShutdown() || nowNanos - read.startNanos() > read.maxWaitNanos()) {
            waiting.granted()
                    .completeExceptionally(
                            RegionErrors.serverIsBusy(
                                    Duration.ZERO,
                                    "older transactions or updates are waiting for the same keys"));
        } else if (!reservations.excludes(read.footprint(), waiting.rank())
                && waiters.stream().noneMatch(write -> precedes(write, waiting, nowNanos))) {
            if (read.isCancelled().getAsBoolean()) { // it has kept the rank for a retry until now
                waiting.granted().completeExceptionally(new BlockedException());
                return;
            }
            reservations.add(waiting.rank(), read, nowNanos);
            waiting.granted().complete(mayStillChange(waiting));
        }
    }

    /**
     * All writes of a reserved key pass this queue. After an update has swapped the key, the
     * waiting swaps of other versions must fail. Not waiting for them saves a log entry in each
     * turn.
     */
    private boolean mayStillChange(WaitingRead waiting) {
        Swap last = lastSwap;
        return last == null
                || !last.keys().equals(waiting.read().footprint().readKeys())
                || waiters.stream()
                        .filter(each -> waiting.keys().conflictsWith(each.footprint))
                        .filter(each -> !each.result.isDone())
                        .anyMatch(each ->
                                !(each.command instanceof Command.CompareAndSwap swap)
                                        || swap.expectedVersion() == last.version());
    }

    /** A run waits only for the writes that are older than itself, so such waits form no cycle. */
    private boolean precedes(LockWaiter<?> write, WaitingRead waiting, long nowNanos) {
        ReservingRead read = waiting.read();
        boolean isShared = !read.priority().getExclusive();
        boolean isEarlier =
                write.delayedByReservation
                        ? (isShared || write.isWaiting())
                                && write.startNanos - read.runStartNanos() < 0
                        : isShared
                                && write.isCoolingDown(nowNanos)
                                && write.startNanos - read.startNanos() < 0;
        return isEarlier
                && waiting.keys().conflictsWith(write.footprint)
                && !reservations.isReservedBy(waiting.rank(), write.footprint);
    }
}
