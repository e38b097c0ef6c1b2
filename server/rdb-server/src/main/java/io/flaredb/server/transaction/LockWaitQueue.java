package io.flaredb.server.transaction;

import com.google.common.collect.Comparators;
import io.flaredb.bytes.Bytes;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.command.RaftCommandCodec;
import io.flaredb.kv.transaction.BlockedException;
import io.flaredb.kv.transaction.Footprint;
import io.flaredb.kv.transaction.TransactionTable;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.CompareAndSwapResponse;
import io.flaredb.proto.kv.TransactionPriority;
import io.flaredb.proto.limit.ProtocolTimeouts;
import io.flaredb.rpc.memory.MemoryBudget;
import io.flaredb.rpc.monitor.MetricGroup;
import io.flaredb.runtime.HeapBudget;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.server.region.LargeWriteWaitList;
import io.flaredb.storage.cas.CasStep;
import io.micrometer.core.instrument.Counter;
import io.micrometer.core.instrument.Timer;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Delays the requests that conflict with the locks of a transaction or with {@link
 * ReadReservations} until those are released. A request that waits too long, or does not fit in the
 * memory budget, fails with ServerIsBusy.
 *
 * <p>A transaction also waits for conflicting plain requests and earlier transactions in the queue.
 * A steady stream of transactions therefore cannot starve a write or a scan. The queue affects only
 * fairness: the state machine enforces the locks. Never blocks. Thread-safe.
 */
public final class LockWaitQueue {
    static final Duration MAX_WAIT = ProtocolTimeouts.MAX_QUEUE_WAIT;

    private final ScheduledExecutorService thread;
    private final LongSupplier nanoClock;
    private final MemoryBudget budget;

    // They are separate, so that users who may only read cannot displace the others.
    private final MemoryBudget writerReservations;
    private final MemoryBudget readerReservations;

    /** Separate, so that a large write delays no request for another region. */
    private final MemoryBudget largeWriteBudget = new MemoryBudget(HeapBudget.LARGE_WRITE_WAITS);

    private final FinishBatcher finishes;
    private final Duration maxWait;
    private final Timer waitTime;
    private final Counter reservingReads;

    /** The regions that have waiters or reservations. Changed only by the thread. */
    private final Map<TransactionTable, RegionWaitQueue> queues = new ConcurrentHashMap<>();

    LockWaitQueue(
            ScheduledExecutorService thread,
            LongSupplier nanoClock,
            long maxBytes,
            Duration maxWait,
            MetricGroup metrics) {
        this.thread = thread;
        this.nanoClock = nanoClock;
        this.budget = new MemoryBudget(HeapBudget.LOCK_WAITS, maxBytes - maxBytes / 2);

        this.writerReservations = new MemoryBudget(HeapBudget.LOCK_WAITS, maxBytes / 4);
        this.readerReservations = new MemoryBudget(HeapBudget.LOCK_WAITS, maxBytes / 4);
        this.finishes = new FinishBatcher(thread);
        this.maxWait = maxWait;
        this.waitTime =
                metrics.timer(
                        "flaredb.transaction.lock.wait",
                        "Duration of the requests that were queued for the locks of transactions");
        this.reservingReads =
                metrics.counter(
                        "flaredb.transaction.priority.reads",
                        "Reads of transactions and updates that have gained priority after conflicts");
    }

    /**
     * Proposes a command once its keys are neither locked nor reserved.
     *
     * @param timeout the time for which the caller waits, or null if it has set no limit
     * @param proposal is repeated if it fails with {@link BlockedException}
     */
    public <R> CompletableFuture<R> write(
            TransactionTable table,
            Command command,
            WaitPolicy policy,
            String user,
            @Nullable Duration timeout,
            Supplier<CompletableFuture<R>> proposal) {
        if (command instanceof Command.Finish finish
                && finish.commit()
                && !queues.containsKey(table)) {
            return finishes.add(table, proposal);
        }
        finishes.flush(table);
        if (command instanceof Command.Decide
                || (command instanceof Command.Prepare retry && table.part(retry.id()) != null)) {
            return proposal.get(); // the transaction already has its locks
        }
        RegionWaitQueue queue = queues.isEmpty() ? null : queues.get(table);
        // A parallel prepare often follows the release of the same locks in the log.
        if ((queue != null && queue.delays(command, policy))
                || (policy.held() != WaitPolicy.HeldLocks.ANY_KEYS
                        && table.hasLocks()
                        && table.blocks(Footprint.of(command)))) {
            return enqueue(table, command, policy, user, timeout, proposal);
        }
        return proposal.get()
                .exceptionallyCompose(failure ->
                        Futures.unwrap(failure) instanceof BlockedException
                                ? enqueue(table, command, policy, user, timeout, proposal)
                                : CompletableFuture.failedFuture(failure));
    }

    /**
     * Proposes the write of an update with the rank of its reservation, and ends the reservation
     * when the write has been applied. Without a reservation of its keys, it is a plain write.
     */
    public <R> CompletableFuture<R> writeReserved(
            TransactionTable table,
            Command command,
            long reservationId,
            String user,
            @Nullable Duration timeout,
            Supplier<CompletableFuture<R>> proposal) {
        RegionWaitQueue queue = queues.get(table);
        Rank rank = queue == null ? Rank.NONE : queue.rankOfHolder(reservationId, user, command);
        var policy = new WaitPolicy(WaitPolicy.HeldLocks.NONE, rank, false);
        return write(table, command, policy, user, timeout, proposal)
                .thenApply(result -> {
                    boolean hasSwapped =
                            result instanceof CompareAndSwapResponse swap && swap.hasSwapped();
                    release(table, reservationId, user, hasSwapped ? command.keys() : List.of());
                    return result;
                });
    }

    /**
     * Ends a user's reservation, if it exists.
     *
     * @param swapped the key that its update has just swapped, if any
     */
    public void release(
            TransactionTable table, long reservationId, String user, List<Bytes> swapped) {
        RegionWaitQueue queue = queues.get(table);
        if (queue != null) {
            Futures.tryExecute(thread, () -> queue.release(reservationId, user, swapped));
        }
    }

    /**
     * Returns whether a transaction without priority writes a key that an update or another
     * transaction is about to write. It then conflicts at once, and thereby gains priority.
     */
    public boolean losesToReservation(TransactionTable table, Command command, WaitPolicy policy) {
        RegionWaitQueue queue = queues.get(table);
        return queue != null
                && command instanceof Command.Prepare part
                && !part.reportsVersions()
                && !policy.hasPriority()
                && queue.conflictOf(command, policy) == ReadReservations.Conflict.EXCLUSIVE;
    }

    public boolean isReserved(TransactionTable table, Bytes key) {
        RegionWaitQueue queue = queues.get(table);
        return queue != null && queue.delays(new Command.CasDelete(key), WaitPolicy.DEFAULT);
    }

    /**
     * Proposes the expiry of reserved keys once their reservations have ended. It never fails
     * without trying the proposal.
     */
    public <R> CompletableFuture<R> expire(
            TransactionTable table, List<Bytes> keys, Supplier<CompletableFuture<R>> proposal) {
        Command deletion =
                new Command.CasBatch(keys.stream().<CasStep>map(CasStep.Remove::new).toList());
        return enqueue(table, deletion, WaitPolicy.DEFAULT, "", null, proposal)
                .exceptionallyCompose(failure ->
                        Futures.unwrap(failure) instanceof BlockedException
                                ? proposal.get()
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
            String user,
            int retainedBytes,
            Supplier<CompletableFuture<R>> read) {
        return enqueue(
                table,
                new LockWaiter<>(
                        footprint, null, WaitPolicy.DEFAULT, null, read, nanoClock.getAsLong()),
                user,
                retainedBytes);
    }

    /**
     * Completes when storage has every transaction on these keys that had committed before the
     * call.
     */
    public CompletableFuture<?> awaitIntents(
            TransactionTable table, Footprint footprint, String user, int retainedBytes) {
        CompletableFuture<Boolean> done = CompletableFuture.completedFuture(true);
        return table.blocks(footprint)
                ? read(table, footprint, user, retainedBytes, () -> done)
                : done;
    }

    /**
     * Describes a request that waits for a large write, for as long as others wait for a lock.
     *
     * @param timeout the time for which the caller waits, or null if it has set no limit
     */
    public LargeWriteWaitList.Request largeWriteWaiter(
            String user, int sizeBytes, @Nullable Duration timeout) {
        Duration limit =
                timeout == null
                        ? maxWait
                        : Comparators.min(
                                maxWait,
                                timeout.minus(
                                        timeout.dividedBy(LockWaiter.TIMEOUT_MARGIN_DIVISOR)));
        return new LargeWriteWaitList.Request(largeWriteBudget, user, sizeBytes, limit);
    }

    /** Begins a read with priority. Without the write permission, its reservations are shared. */
    public ReservingRead beginRead(
            TransactionPriority priority,
            String user,
            boolean mayWrite,
            BooleanSupplier isCancelled,
            Runnable checkTenure) {
        reservingReads.increment();
        MemoryBudget memory = mayWrite ? writerReservations : readerReservations;
        return new ReservingRead(
                priority, user, mayWrite, memory, nanoClock.getAsLong(), isCancelled, checkTenure);
    }

    /**
     * Completes when the keys are reserved, with whether writes in flight may still change them.
     * Without the memory to wait, the read reserves nothing.
     */
    public CompletableFuture<Boolean> reserve(
            TransactionTable table, ReservingRead read, Footprint keys, int sizeBytes) {
        var reserved =
                read.budget()
                        .tryReserve(read.user(), sizeBytes + MemoryBudget.REQUEST_OVERHEAD_BYTES);
        if (reserved == null) {
            return CompletableFuture.completedFuture(false);
        }
        CompletableFuture<Boolean> granted = new CompletableFuture<>();
        if (!Futures.tryExecute(thread, () -> queueOf(table).add(read, keys, sizeBytes, granted))) {
            granted.completeExceptionally(new BlockedException(RejectionReason.SHUTTING_DOWN));
        }
        return granted.whenComplete((mayChange, failure) -> reserved.close());
    }

    private <R> CompletableFuture<R> enqueue(
            TransactionTable table,
            Command command,
            WaitPolicy policy,
            String user,
            @Nullable Duration timeout,
            Supplier<CompletableFuture<R>> proposal) {
        return enqueue(
                table,
                new LockWaiter<>(
                        Footprint.of(command),
                        command,
                        policy,
                        timeout,
                        proposal,
                        nanoClock.getAsLong()),
                user,
                RaftCommandCodec.sizeOf(new RaftCommand.Write(command)));
    }

    private <R> CompletableFuture<R> enqueue(
            TransactionTable table, LockWaiter<R> waiter, String user, int sizeBytes) {
        finishes.flush(table);
        // The writes that wait for a reservation must not keep its owner from committing.
        var reserved = budget.tryReserveRequest(user, sizeBytes, waiter.policy.hasPriority());
        if (reserved == null) {
            return CompletableFuture.failedFuture(
                    new BlockedException(RejectionReason.WAIT_MEMORY));
        }
        waiter.removed.thenRun(reserved::close);
        if (!Futures.tryExecute(thread, () -> queueOf(table).add(waiter))) {
            waiter.reject(RejectionReason.SHUTTING_DOWN);
        }
        return Futures.always(
                waiter.result,
                () ->
                        waitTime.record(
                                nanoClock.getAsLong() - waiter.startNanos, TimeUnit.NANOSECONDS));
    }

    private RegionWaitQueue queueOf(TransactionTable table) {
        return queues.computeIfAbsent(
                table,
                _ ->
                        new RegionWaitQueue(
                                table,
                                thread,
                                nanoClock,
                                maxWait,
                                idle -> queues.remove(table, idle)));
    }
}
