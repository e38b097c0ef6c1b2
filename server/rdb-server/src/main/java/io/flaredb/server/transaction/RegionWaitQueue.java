package io.flaredb.server.transaction;

import io.flaredb.bytes.Bytes;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.transaction.BlockedException;
import io.flaredb.kv.transaction.Footprint;
import io.flaredb.kv.transaction.LockSet;
import io.flaredb.kv.transaction.TransactionTable;
import io.flaredb.net.flow.Futures;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.server.region.RegionErrors;
import io.flaredb.server.region.RegionException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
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

    /**
     * Further deferred commands are rejected, and retried by their clients. They would otherwise
     * fill their clients' streams, and lengthen the rounds until a rejection arrives too late.
     */
    static final int MAX_DEFERRED = 256;

    /**
     * A read that waits to reserve its keys.
     *
     * @param keys the footprint, indexed
     * @param sizeBytes the memory that the keys take from the budget
     * @param granted completes with whether writes in flight may still change the keys
     */
    private record WaitingRead(
            ReservingRead read,
            Rank rank,
            Footprint footprint,
            LockSet keys,
            int sizeBytes,
            CompletableFuture<Boolean> granted) {}

    private final TransactionTable table;
    private final ReadReservations reservations = new ReadReservations();
    private final ScheduledExecutorService thread;
    private final LongSupplier nanoClock;
    private final Duration maxWait;
    private final Consumer<RegionWaitQueue> onIdle;
    private final List<LockWaiter<?>> waiters = new ArrayList<>(); // in arrival order
    private final List<WaitingRead> reads = new ArrayList<>();
    private final AtomicBoolean wakeScheduled = new AtomicBoolean();
    private final Runnable releaseListener = this::wake;
    private boolean timerScheduled;
    private long lastArrival;

    /** The key of an update, during the pass that hands it to the next one. */
    private List<Bytes> justSwapped = List.of();

    /** Whether a new transaction may have to wait for one of the waiters. */
    private volatile boolean isContended = true;

    private volatile boolean hasDeferred;

    RegionWaitQueue(
            TransactionTable table,
            ScheduledExecutorService thread,
            LongSupplier nanoClock,
            Duration maxWait,
            Consumer<RegionWaitQueue> onIdle) {
        this.table = table;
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
                || (hasDeferred && LockWaiter.isDeferrable(command))
                || conflictOf(command, policy) != ReadReservations.Conflict.NONE;
    }

    /** Any thread. */
    ReadReservations.Conflict conflictOf(Command command, WaitPolicy policy) {
        return reservations.isEmpty()
                ? ReadReservations.Conflict.NONE
                : reservations.conflictOf(Footprint.of(command), policy);
    }

    /** Any thread. */
    Rank rankOfHolder(long id, String user, Command write) {
        Rank rank = reservations.rankOf(id, user);
        return reservations.isReservedBy(rank, Footprint.of(write)) ? rank : Rank.NONE;
    }

    /** Ends a reservation, whose update has just swapped {@code swapped}, if that is not empty. */
    void release(long id, String user, List<Bytes> swapped) {
        Rank rank = reservations.rankOf(id, user);
        reservations.release(rank);
        justSwapped = rank.equals(Rank.NONE) ? List.of() : swapped;
        runPass();
        justSwapped = List.of();
    }

    void add(LockWaiter<?> waiter) {
        waiters.add(waiter);
        requestPass();
    }

    void add(
            ReservingRead read,
            Footprint footprint,
            int sizeBytes,
            CompletableFuture<Boolean> granted) {
        LockSet keys = new LockSet();
        keys.add(footprint);
        reads.add(
                new WaitingRead(
                        read, rankOf(read, footprint, keys), footprint, keys, sizeBytes, granted));
        requestPass();
    }

    /** A retried or hedged read keeps the rank of its first request. */
    private Rank rankOf(ReservingRead read, Footprint footprint, LockSet keys) {
        long id = read.priority().getTimestamp();
        if (!read.priority().getByArrival()) {
            return new Rank(id, 0, read.user());
        }
        Rank known =
                reads.stream()
                        .filter(each -> each.read().priority().getTimestamp() == id)
                        .map(WaitingRead::rank)
                        .filter(each -> each.user().equals(read.user()))
                        .findFirst()
                        .orElseGet(() -> reservations.rankOf(id, read.user()));
        return known.equals(Rank.NONE)
                ? new Rank(youngestWriter(footprint, keys), ++lastArrival, read.user())
                : known;
    }

    /**
     * Returns the highest timestamp of the contenders that may write the keys. A user who may only
     * read them could otherwise send all updates behind every future transaction.
     */
    private long youngestWriter(Footprint read, LockSet keys) {
        Footprint write = new Footprint(List.of(), read.readKeys(), Set.of(), read.ranges(), true);
        List<Rank> ranks = new ArrayList<>(reservations.ranksOfWriters(write));
        reads.stream()
                .filter(each -> each.read().mayWrite() && each.keys().conflictsWith(write))
                .forEach(each -> ranks.add(each.rank()));
        waiters.stream()
                .filter(each -> each.policy.hasPriority() && keys.conflictsWith(each.footprint))
                .forEach(each -> ranks.add(each.policy.rank()));
        return ranks.stream().mapToLong(Rank::timestamp).reduce(0, Math::max);
    }

    private void requestPass() {
        table.addReleaseListener(releaseListener);
        wake();
        if (thread.isShutdown()) {
            runPass();
        }
    }

    /** Any thread. */
    private void wake() {
        if (wakeScheduled.compareAndSet(false, true)) {
            Futures.tryExecute(thread, this::runPass);
        }
    }

    /** Starts the writes before it grants reservations, so that they run between two of them. */
    private void runPass() {
        wakeScheduled.set(false);
        long nowNanos = nanoClock.getAsLong();
        reservations.removeEnded(table, this::isWriting, nowNanos);
        waiters.forEach(waiter -> waiter.checkReservations(reservations, nowNanos));
        startUnblocked(nowNanos);
        reads.sort(Comparator.comparing(WaitingRead::rank));
        reads.forEach(read -> advance(read, nowNanos));
        reads.removeIf(each -> each.granted().isDone());
        waiters.removeIf(waiter ->
                waiter.result.isDone()
                        && !waiter.delayedByReservation
                        && !waiter.isCoolingDown(nowNanos)
                        && waiter.removed.complete(true));
        isContended =
                !waiters.stream()
                        .allMatch(waiter ->
                                waiter.result.isDone() || (waiter.isPrepare() && waiter.running));
        hasDeferred = waiters.stream().anyMatch(waiter -> waiter.deferred);
        if (waiters.isEmpty() && reads.isEmpty() && reservations.isEmpty()) {
            table.removeReleaseListener(releaseListener);
            onIdle.accept(this);
        } else {
            scheduleCheck();
        }
    }

    private boolean isWriting(Rank rank) {
        return waiters.stream()
                .anyMatch(each -> !each.result.isDone() && each.policy.rank().equals(rank));
    }

    private void startUnblocked(long nowNanos) {
        // Deferrable commands start in rounds, so that the oldest are the first of their log entry.
        boolean isInRound =
                waiters.stream()
                        .anyMatch(each -> each.deferred && each.running && !each.result.isDone());
        LockSet ahead = new LockSet();
        int deferredCount = 0;
        for (LockWaiter<?> waiter : waiters) {
            if (!waiter.isPrepare()) {
                boolean awaitsRound = isInRound && LockWaiter.isDeferrable(waiter.command);
                if ((awaitsRound || waiter.deferred)
                        && !waiter.result.isDone()
                        && ++deferredCount > MAX_DEFERRED
                        && waiter.isWaiting()) {
                    waiter.reject(RejectionReason.LOG_ENTRY_FULL);
                }
                advance(waiter, awaitsRound, nowNanos);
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
            waiter.reject(RejectionReason.SHUTTING_DOWN);
        } else if (table.blocks(waiter.footprint)) {
            waiter.waitFor(RejectionReason.KEY_LOCKED, maxWait, nowNanos);
        } else if (isBehindAnother) {
            waiter.waitFor(
                    waiter.isPrepare()
                            ? RejectionReason.KEY_RESERVED
                            : RejectionReason.LOG_ENTRY_FULL,
                    maxWait,
                    nowNanos);
        } else if (waiter.isDue(nowNanos)) {
            waiter.start(nowNanos)
                    .whenComplete((response, failure) -> {
                        if (failure == null) {
                            if (waiter.command instanceof Command.Prepare part) {
                                reservations.onPrepared(waiter.policy.rank(), part.id());
                            }
                            waiter.result.complete(response);
                        } else if (!(Futures.unwrap(failure) instanceof BlockedException blocked)
                                || !Futures.tryExecute(
                                        thread, () -> retry(waiter, blocked.reason()))) {
                            waiter.result.completeExceptionally(failure);
                        }
                        wake();
                    });
        } else {
            waiter.rejectIfLate(maxWait, nowNanos);
        }
    }

    private void retry(LockWaiter<?> waiter, RejectionReason reason) {
        waiter.onBlocked(reason, maxWait, nanoClock.getAsLong());
        requestPass();
    }

    private void advance(WaitingRead waiting, long nowNanos) {
        ReservingRead read = waiting.read();
        try {
            read.checkTenure().run();
        } catch (RegionException ended) {
            waiting.granted().completeExceptionally(ended);
            return;
        }
        if (thread.isShutdown()) {
            waiting.granted()
                    .completeExceptionally(
                            RegionErrors.serverIsBusy(RejectionReason.SHUTTING_DOWN));
        } else if (nowNanos - read.startNanos() > read.maxWaitNanos()) {
            waiting.granted()
                    .completeExceptionally(RegionErrors.serverIsBusy(RejectionReason.KEY_RESERVED));
        } else if (!reservations.excludes(
                        waiting.footprint(), waiting.rank(), read.mayWrite(), nowNanos)
                && waiters.stream().noneMatch(write -> precedes(write, waiting, nowNanos))) {
            if (read.isCancelled().getAsBoolean()) { // it has kept the rank for a retry until now
                waiting.granted()
                        .completeExceptionally(new BlockedException(RejectionReason.KEY_RESERVED));
                return;
            }
            reservations.add(
                    waiting.rank(), read, waiting.footprint(), waiting.sizeBytes(), nowNanos);
            waiting.granted().complete(mayStillChange(waiting));
        }
    }

    /**
     * All writes of a reserved key pass this queue, and the swaps that have waited for an update's
     * swap are outdated. Not waiting for them saves a log entry in each turn.
     */
    private boolean mayStillChange(WaitingRead waiting) {
        return justSwapped.isEmpty()
                || !justSwapped.equals(waiting.footprint().readKeys())
                || waiters.stream()
                        .filter(each -> !(each.command instanceof Command.CompareAndSwap))
                        .anyMatch(each ->
                                !each.result.isDone()
                                        && waiting.keys().conflictsWith(each.footprint));
    }

    /** A run waits only for the writes that are older than itself, so such waits form no cycle. */
    private boolean precedes(LockWaiter<?> write, WaitingRead waiting, long nowNanos) {
        ReservingRead read = waiting.read();
        boolean isShared = !read.isExclusive();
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
