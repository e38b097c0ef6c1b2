package io.flaredb.server.contention;

import io.flaredb.bytes.Bytes;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.transaction.BlockedException;
import io.flaredb.kv.transaction.Footprint;
import io.flaredb.kv.transaction.TransactionTable;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.TransactionPriority;
import io.flaredb.rpc.memory.MemoryBudget;
import io.flaredb.rpc.monitor.MetricGroup;
import io.flaredb.runtime.HeapBudget;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.server.region.LeaderTenure;
import io.micrometer.core.instrument.Counter;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BooleanSupplier;

/**
 * Reserves keys for the transactions and updates that have gained priority after conflicts, so that
 * their next attempt succeeds. Never blocks. Thread-safe.
 */
public final class KeyReservations {
    private final WaitQueues queues;

    // They are separate, so that users who may only read cannot displace the others.
    private final MemoryBudget writerMemory;
    private final MemoryBudget readerMemory;

    private final Counter reservingReads;
    private final Set<LeaderTenure> followedTenures = ConcurrentHashMap.newKeySet();

    public KeyReservations(WaitQueues queues, long maxBytes, MetricGroup metrics) {
        this.queues = queues;
        this.writerMemory = new MemoryBudget(HeapBudget.LOCK_WAITS, maxBytes / 2);
        this.readerMemory = new MemoryBudget(HeapBudget.LOCK_WAITS, maxBytes / 2);
        this.reservingReads =
                metrics.counter(
                        "flaredb.transaction.priority.reads",
                        "Reads of transactions and updates that have gained priority after conflicts");
    }

    /**
     * Begins a read with priority, which fails if the tenure ends while it waits. Without the write
     * permission, its reservations are shared.
     */
    public ReservingRead beginRead(
            LeaderTenure tenure,
            TransactionPriority priority,
            String user,
            boolean mayWrite,
            BooleanSupplier isCancelled) {
        if (followedTenures.add(tenure)) { // once, because a tenure can last for months
            tenure.whenEnded(() -> {
                followedTenures.remove(tenure);
                queues.execute(tenure.transactions(), RegionWaitQueue::runPass);
            });
        }
        return beginRead(priority, user, mayWrite, isCancelled, tenure::checkIsCurrent);
    }

    ReservingRead beginRead(
            TransactionPriority priority,
            String user,
            boolean mayWrite,
            BooleanSupplier isCancelled,
            Runnable checkTenure) {
        reservingReads.increment();
        MemoryBudget memory = mayWrite ? writerMemory : readerMemory;
        return new ReservingRead(
                priority, user, mayWrite, memory, queues.nanoTime(), isCancelled, checkTenure);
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
        if (!queues.execute(table, queue -> queue.add(read, keys, sizeBytes, granted))) {
            granted.completeExceptionally(new BlockedException(RejectionReason.SHUTTING_DOWN));
        }
        return Futures.always(granted, reserved::close);
    }

    /**
     * Returns the policy for the write of an update, which has the rank of its reservation. Without
     * a reservation of its keys, it is a plain write.
     */
    public WaitPolicy policyOf(TransactionTable table, Command write, long id, String user) {
        RegionWaitQueue queue = queues.find(table);
        Rank rank = queue == null ? Rank.NONE : queue.rankOfHolder(id, user, write);
        return new WaitPolicy(WaitPolicy.HeldLocks.NONE, rank, false);
    }

    /**
     * Ends a user's reservation, if it exists.
     *
     * @param swapped the key that its update has just swapped, if any
     */
    public void release(TransactionTable table, long id, String user, List<Bytes> swapped) {
        if (queues.find(table) != null) {
            queues.execute(table, queue -> queue.release(id, user, swapped));
        }
    }

    /**
     * Returns whether a transaction without priority writes a key that an update or another
     * transaction is about to write. It then conflicts at once, and thereby gains priority.
     */
    public boolean defeats(TransactionTable table, Command command, WaitPolicy policy) {
        RegionWaitQueue queue = queues.find(table);
        return queue != null
                && command instanceof Command.Prepare part
                && !part.reportsVersions()
                && !policy.hasPriority()
                && queue.conflictOf(command, policy) == ReadReservations.Conflict.EXCLUSIVE;
    }
}
