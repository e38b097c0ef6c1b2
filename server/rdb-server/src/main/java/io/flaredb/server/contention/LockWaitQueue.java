package io.flaredb.server.contention;

import io.flaredb.bytes.Bytes;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.RaftCommand;
import io.flaredb.kv.command.RaftCommandCodec;
import io.flaredb.kv.transaction.BlockedException;
import io.flaredb.kv.transaction.Footprint;
import io.flaredb.kv.transaction.TransactionTable;
import io.flaredb.net.flow.Futures;
import io.flaredb.rpc.memory.MemoryBudget;
import io.flaredb.rpc.monitor.MetricGroup;
import io.flaredb.runtime.HeapBudget;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.storage.cas.CasStep;
import io.micrometer.core.instrument.Timer;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Parks the requests whose keys are locked by a transaction or reserved, until {@link
 * RegionWaitQueue} gives them their turn. A request that waits too long, or does not fit in the
 * memory budget, fails with ServerIsBusy. Never blocks. Thread-safe.
 */
public final class LockWaitQueue {
    private final WaitQueues queues;
    private final FinishBatcher finishes;
    private final MemoryBudget budget;
    private final Duration maxWait;
    private final Timer waitTime;

    public LockWaitQueue(
            WaitQueues queues,
            FinishBatcher finishes,
            long maxBytes,
            Duration maxWait,
            MetricGroup metrics) {
        this.queues = queues;
        this.finishes = finishes;
        this.budget = new MemoryBudget(HeapBudget.LOCK_WAITS, maxBytes);
        this.maxWait = maxWait;
        this.waitTime =
                metrics.timer(
                        "flaredb.transaction.lock.wait",
                        "Duration of the requests that were queued for the locks of transactions");
    }

    /** Returns whether a command continues a transaction that has locked its keys. */
    public static boolean hasItsLocks(TransactionTable table, Command command) {
        return command instanceof Command.Decide
                || (command instanceof Command.Prepare retry && table.part(retry.id()) != null);
    }

    /** Returns whether a region has waiting requests or reservations. */
    public boolean isInUse(TransactionTable table) {
        return queues.find(table) != null;
    }

    /** Returns whether a write must be parked before its first attempt. */
    public boolean mustWait(TransactionTable table, Command command, WaitPolicy policy) {
        RegionWaitQueue queue = queues.find(table);
        // A parallel prepare often follows the release of the same locks in the log.
        return (queue != null && queue.delays(command, policy))
                || (policy.held() != WaitPolicy.HeldLocks.ANY_KEYS
                        && table.hasLocks()
                        && table.blocks(Footprint.of(command)));
    }

    /**
     * Creates a write's place in the queue. The caller must {@link #park} it.
     *
     * @param timeout the time for which the caller waits, or null if it has set no limit
     * @throws BlockedException if too many requests are waiting
     */
    public LockWaiter newWaiter(
            TransactionTable table,
            Command command,
            WaitPolicy policy,
            String user,
            @Nullable Duration timeout,
            WaitingRequest write) {
        int sizeBytes = RaftCommandCodec.sizeOf(new RaftCommand.Write(command));
        // The writes that wait for a reservation must not keep its owner from committing.
        var memory = reserve(user, sizeBytes, policy.hasPriority());
        var claim = new LockWaiter.Claim(table, Footprint.of(command), command, policy);
        return follow(new LockWaiter(claim, write, memory, maxWait, timeout, queues.nanoTime()));
    }

    private MemoryBudget.Reservation reserve(String user, int sizeBytes, boolean isUrgent) {
        var reserved = budget.tryReserveRequest(user, sizeBytes, isUrgent);
        if (reserved == null) {
            throw new BlockedException(RejectionReason.WAIT_MEMORY);
        }
        return reserved;
    }

    private LockWaiter follow(LockWaiter waiter) {
        Futures.always(
                waiter.outcome(),
                () -> {
                    waitTime.record(queues.nanoTime() - waiter.startNanos(), TimeUnit.NANOSECONDS);
                    RegionWaitQueue queue = queues.find(waiter.table());
                    if (queue != null) {
                        queue.wake();
                    }
                });
        return waiter;
    }

    /**
     * Resumes or rejects a waiter's request later, on the queue's thread.
     *
     * @param blockedBy why its last attempt has failed, or null if it has made none
     */
    public void park(LockWaiter waiter, @Nullable RejectionReason blockedBy) {
        finishes.flush(waiter.table());
        if (!queues.execute(waiter.table(), queue -> queue.park(waiter, blockedBy))) {
            waiter.reject(RejectionReason.SHUTTING_DOWN);
            waiter.releaseMemory();
        }
    }

    public boolean isReserved(TransactionTable table, Bytes key) {
        RegionWaitQueue queue = queues.find(table);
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
        return run(self -> newWaiter(table, deletion, WaitPolicy.DEFAULT, "", null, self), proposal)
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
        var claim = new LockWaiter.Claim(table, footprint, null, WaitPolicy.DEFAULT);
        return run(
                self -> {
                    var memory = reserve(user, retainedBytes, false);
                    return follow(
                            new LockWaiter(claim, self, memory, maxWait, null, queues.nanoTime()));
                },
                read);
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

    /** Runs an operation in its turn, and again whenever it fails with {@link BlockedException}. */
    <R> CompletableFuture<R> run(
            Function<WaitingRequest, LockWaiter> newWaiter,
            Supplier<CompletableFuture<R>> operation) {
        return Futures.started(() -> {
            var request = new RepeatedOperation<>(newWaiter, operation);
            park(request.waiter, null);
            return request.outcome;
        });
    }

    private final class RepeatedOperation<R> implements WaitingRequest {
        private final CompletableFuture<R> outcome = new CompletableFuture<>();
        private final Supplier<CompletableFuture<R>> operation;
        private final LockWaiter waiter;

        RepeatedOperation(
                Function<WaitingRequest, LockWaiter> newWaiter,
                Supplier<CompletableFuture<R>> operation) {
            this.operation = operation;
            this.waiter = newWaiter.apply(this);
        }

        @Override
        public void resume() {
            Futures.started(operation)
                    .whenComplete((result, failure) -> {
                        if (failure != null
                                && Futures.unwrap(failure) instanceof BlockedException blocked) {
                            park(waiter, blocked.reason());
                        } else {
                            Futures.complete(outcome, result, failure);
                        }
                    });
        }

        @Override
        public void reject(Throwable failure) {
            outcome.completeExceptionally(failure);
        }

        @Override
        public CompletableFuture<R> outcome() {
            return outcome;
        }
    }
}
