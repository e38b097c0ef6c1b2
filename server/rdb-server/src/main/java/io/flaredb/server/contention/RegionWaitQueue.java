package io.flaredb.server.contention;

import io.flaredb.bytes.Bytes;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.transaction.Footprint;
import io.flaredb.kv.transaction.LockSet;
import io.flaredb.kv.transaction.TransactionTable;
import io.flaredb.net.flow.Futures;
import io.flaredb.runtime.RejectionReason;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Decides the order of the requests that compete for keys in one region. The rules:
 *
 * <ol>
 *   <li>A request waits while a transaction has locked its keys.
 *   <li>A write waits for the reservations that are older than its {@link Rank}, and an update also
 *       for younger shared ones. Each can delay it only for a {@linkplain ReadReservations limited
 *       time}. A prepare that holds locks in another region fails instead, and its coordinator
 *       starts again.
 *   <li>Plain reads and writes start in the order of their arrival. Except for rule 5, they do not
 *       wait for each other.
 *   <li>A prepare also waits for conflicting plain requests and for earlier prepares, so a stream
 *       of transactions cannot starve a write or a scan.
 *   <li>Commands that a full log entry has deferred start in rounds, and new ones join the next
 *       round. The oldest is thereby the first of its entry, which always executes it.
 *   <li>Writes start before reads reserve keys, so that they run between two reservations. {@link
 *       WaitingReads} orders those reads.
 *   <li>A request is rejected after the maximum wait, which does not count reservations and
 *       deferrals. A write is also rejected before its caller times out.
 * </ol>
 *
 * <p>A <i>pass</i> applies the rules to all waiters. It runs when a request arrives or ends, when
 * locks or reservations change, and at the next deadline. Confined to the thread of {@link
 * WaitQueues} unless noted.
 */
final class RegionWaitQueue {
    /**
     * Further deferred commands are rejected, and retried by their clients. They would otherwise
     * fill their clients' streams, and lengthen the rounds until a rejection arrives too late.
     */
    static final int MAX_DEFERRED = 256;

    private final TransactionTable table;
    private final ScheduledExecutorService thread;
    private final LongSupplier nanoClock;
    private final Consumer<RegionWaitQueue> onIdle;
    private final ReadReservations reservations = new ReadReservations();
    private final List<LockWaiter> waiters = new ArrayList<>(); // in arrival order
    private final WaitingReads reads = new WaitingReads(reservations, waiters);
    private final AtomicBoolean isPassScheduled = new AtomicBoolean();
    private final Runnable releaseListener = this::wake;
    private @Nullable Future<?> timer;
    private long timerDueNanos;

    /** Whether a new transaction may have to wait for one of the waiters. */
    private volatile boolean isContended = true;

    private volatile boolean hasDeferred;

    RegionWaitQueue(
            TransactionTable table,
            ScheduledExecutorService thread,
            LongSupplier nanoClock,
            Consumer<RegionWaitQueue> onIdle) {
        this.table = table;
        this.thread = thread;
        this.nanoClock = nanoClock;
        this.onIdle = onIdle;
        table.addReleaseListener(releaseListener);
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

    /** Adds a waiter, or lets one whose attempt was blocked wait again at its place. */
    void park(LockWaiter waiter, @Nullable RejectionReason blockedBy) {
        if (waiter.isRunning()) {
            waiter.onBlocked(Objects.requireNonNull(blockedBy), nanoClock.getAsLong());
        } else {
            waiters.add(waiter);
        }
        requestPass();
    }

    void add(
            ReservingRead read, Footprint keys, int sizeBytes, CompletableFuture<Boolean> granted) {
        reads.add(read, keys, sizeBytes, granted);
        requestPass();
    }

    /** Ends a reservation, whose update has just swapped {@code swapped}, if that is not empty. */
    void release(long id, String user, List<Bytes> swapped) {
        Rank rank = reservations.rankOf(id, user);
        reservations.release(rank);
        runPass(rank.equals(Rank.NONE) ? List.of() : swapped);
    }

    /** Lets one pass serve all the requests that have already been handed to the thread. */
    private void requestPass() {
        if (thread.isShutdown()) {
            runPass();
        } else {
            wake();
        }
    }

    /** Any thread. */
    void wake() {
        if (isPassScheduled.compareAndSet(false, true)) {
            Futures.tryExecute(thread, this::runPass);
        }
    }

    void runPass() {
        runPass(List.of());
    }

    private void runPass(List<Bytes> justSwapped) {
        isPassScheduled.set(false);
        long nowNanos = nanoClock.getAsLong();
        if (thread.isShutdown()) {
            waiters.stream()
                    .filter(LockWaiter::isWaiting)
                    .forEach(waiter -> waiter.reject(RejectionReason.SHUTTING_DOWN));
            reads.rejectAll(RejectionReason.SHUTTING_DOWN);
        }
        waiters.forEach(waiter -> waiter.noteEnd(reservations));
        reservations.removeEnded(table, this::isWriting, nowNanos);
        long changesBefore = reservations.changeCount();
        waiters.forEach(waiter -> waiter.checkReservations(reservations, nowNanos));
        resumePlainRequestsThenPrepares(nowNanos);
        reads.grant(justSwapped, nowNanos);
        removeEndedWaiters(nowNanos);
        if (waiters.isEmpty() && reads.isEmpty() && reservations.isEmpty()) {
            table.removeReleaseListener(releaseListener);
            cancelTimer();
            onIdle.accept(this);
        } else if (thread.isShutdown()) {
            cancelTimer();
        } else if (reservations.changeCount() != changesBefore && !waiters.isEmpty()) {
            wake(); // the waiters were checked before the change
        } else {
            scheduleNextPass(nowNanos);
        }
    }

    private boolean isWriting(Rank rank) {
        return waiters.stream()
                .anyMatch(each -> !each.isDone() && each.policy().rank().equals(rank));
    }

    private void resumePlainRequestsThenPrepares(long nowNanos) {
        boolean isInRound =
                waiters.stream()
                        .anyMatch(each -> each.isDeferred() && each.isRunning() && !each.isDone());
        LockSet ahead = new LockSet();
        int deferredCount = 0;
        for (LockWaiter waiter : waiters) {
            if (!waiter.isPrepare()) {
                boolean awaitsRound = isInRound && LockWaiter.isDeferrable(waiter.command());
                if ((awaitsRound || waiter.isDeferred())
                        && !waiter.isDone()
                        && ++deferredCount > MAX_DEFERRED
                        && waiter.isWaiting()) {
                    waiter.reject(RejectionReason.LOG_ENTRY_FULL);
                }
                advance(waiter, awaitsRound ? RejectionReason.LOG_ENTRY_FULL : null, nowNanos);
                if (!waiter.isDone() && !waiter.isBehindReservation()) {
                    ahead.add(waiter.keys());
                }
            }
        }
        // Unblocked transactions start together. Most of those on a contended key have already
        // lost, and learn that from one log entry.
        for (LockWaiter waiter : waiters) {
            if (waiter.isPrepare() && waiter.isWaiting()) {
                boolean isBehind = ahead.conflictsWith(waiter.keys());
                advance(waiter, isBehind ? RejectionReason.KEY_RESERVED : null, nowNanos);
                if (waiter.isWaiting() && !waiter.isBehindReservation()) {
                    ahead.add(waiter.keys());
                }
            }
        }
    }

    /**
     * @param behindOthers the reason to report if it must wait for other waiters, or null
     */
    private void advance(LockWaiter waiter, @Nullable RejectionReason behindOthers, long nowNanos) {
        if (!waiter.isWaiting()) {
            return;
        }
        if (table.blocks(waiter.keys())) {
            waiter.waitFor(RejectionReason.KEY_LOCKED, nowNanos);
        } else if (behindOthers != null) {
            waiter.waitFor(behindOthers, nowNanos);
        } else {
            waiter.resumeIfDue(nowNanos);
        }
    }

    private void removeEndedWaiters(long nowNanos) {
        waiters.removeIf(waiter -> {
            boolean hasLeft = waiter.mayLeave(nowNanos);
            if (hasLeft) {
                waiter.releaseMemory();
            }
            return hasLeft;
        });
        isContended =
                !waiters.stream()
                        .allMatch(waiter ->
                                waiter.isDone() || (waiter.isPrepare() && waiter.isRunning()));
        hasDeferred = waiters.stream().anyMatch(LockWaiter::isDeferred);
    }

    /** A timer that is too early costs one pass, and is cheaper than moving it after each pass. */
    private void scheduleNextPass(long nowNanos) {
        NextDeadline next = new NextDeadline(nowNanos);
        waiters.forEach(waiter -> waiter.addDeadlines(next));
        reads.addDeadlines(next);
        reservations.addDeadlines(next);
        next.delayNanos()
                .ifPresent(delayNanos -> {
                    if (timer == null || nowNanos + delayNanos - timerDueNanos < 0) {
                        cancelTimer();
                        timerDueNanos = nowNanos + delayNanos;
                        timer = thread.schedule(this::onTimer, delayNanos, TimeUnit.NANOSECONDS);
                    }
                });
    }

    private void onTimer() {
        timer = null;
        runPass();
    }

    private void cancelTimer() {
        if (timer != null) {
            timer.cancel(false);
            timer = null;
        }
    }
}
