package io.flaredb.server.transaction;

import io.flaredb.kv.command.ClientRequestId;
import io.flaredb.kv.command.Command;
import io.flaredb.kv.command.CommandResult;
import io.flaredb.net.flow.CongestionWindow;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.ServerIsBusy;
import io.flaredb.proto.kv.TxnPrepareResponse;
import io.flaredb.rpc.memory.MemoryBudget;
import io.flaredb.rpc.monitor.MetricGroup;
import io.flaredb.rpc.time.TaskScheduler;
import io.flaredb.runtime.HeapBudget;
import io.flaredb.runtime.RejectionReason;
import io.flaredb.runtime.TickExecutor;
import io.flaredb.server.admission.ReadPool;
import io.flaredb.server.cluster.ClusterClient;
import io.flaredb.server.contention.CommitPriority;
import io.flaredb.server.contention.ReservedException;
import io.flaredb.server.control.ControlLoop;
import io.flaredb.server.region.LeaderTenure;
import io.flaredb.server.region.RegionErrors;
import io.flaredb.server.region.RegionException;
import io.flaredb.server.region.RegionPeer;
import io.flaredb.storage.RegionId;
import io.flaredb.storage.engine.StorageEngine;
import io.micrometer.core.instrument.Counter;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Commits the transactions whose anchor region this store leads, and prepares those of other
 * coordinators. Never blocks. Thread-safe.
 */
public final class TransactionCoordinator implements AutoCloseable {
    private static final Duration SWEEP_INTERVAL = TickExecutor.TICK;
    private static final Duration RESERVED_BACKOFF = Duration.ofMillis(5);

    /** The approximate heap overhead of a step and its lock. */
    private static final int STEP_OVERHEAD_BYTES = 192;

    private record RegionRequest(RegionId region, ClientRequestId id) {}

    private final ControlLoop loop;

    // Separate, because a large transaction needs most of its budget, and would otherwise both wait
    // for the small ones and displace them.
    private final MemoryBudget smallBudget =
            new MemoryBudget(HeapBudget.TRANSACTIONS, HeapBudget.TRANSACTIONS.bytes() / 2);
    private final MemoryBudget largeBudget =
            new MemoryBudget(HeapBudget.TRANSACTIONS, HeapBudget.TRANSACTIONS.bytes() / 2);

    private final Set<UUID> attempts = ConcurrentHashMap.newKeySet();
    private final Map<RegionRequest, CompletableFuture<CommandResult>> outcomes =
            new ConcurrentHashMap<>();
    private final long idPrefix;
    private final AtomicLong lastId = new AtomicLong();
    private final Supplier<Collection<RegionPeer>> regions;
    private final Preparer preparer;
    private final ParticipantClient cluster;
    private final TransactionRecovery recovery;
    private final MetricGroup metrics;
    private final Counter committed;
    private final Counter conflicts;
    private final Counter failed;
    private final Counter fallbacks;

    /** Creates a coordinator without starting a thread. */
    public TransactionCoordinator(
            ControlLoop loop,
            StorageEngine engine,
            ReadPool readPool,
            Supplier<Collection<RegionPeer>> regions,
            Supplier<ClusterClient> client,
            MetricGroup metrics,
            Consumer<Throwable> onCorruption) {
        TaskScheduler scheduler = loop.scheduler();
        this.loop = loop;
        this.regions = regions;
        this.idPrefix = scheduler.random().nextLong();
        this.metrics = metrics;
        this.preparer = new Preparer(engine, readPool::submit, scheduler::nanoTime, onCorruption);
        this.cluster = new ParticipantClient(client);
        this.recovery = new TransactionRecovery(loop, cluster, attempts::contains, metrics);
        this.committed = attemptCounter(metrics, "committed");
        this.conflicts = attemptCounter(metrics, "conflict");
        this.fallbacks = attemptCounter(metrics, "fallback");
        this.failed = attemptCounter(metrics, "failed");
        metrics.gauge(
                "flaredb.transactions.prepared",
                "Transactions that hold locks, counted once per region that the store leads",
                () ->
                        tenures().stream()
                                .mapToInt(tenure -> tenure.transactions().parts().size())
                                .sum());
    }

    private static Counter attemptCounter(MetricGroup metrics, String result) {
        return metrics.counter(
                "flaredb.transaction.attempts",
                "Two-phase commits that the store coordinated",
                "result",
                result);
    }

    /** Starts to recover the transactions of failed coordinators. */
    public void start() {
        loop.repeat(SWEEP_INTERVAL, () -> recovery.sweep(tenures()));
    }

    private List<LeaderTenure> tenures() {
        return regions.get().stream().map(RegionPeer::tenure).filter(Objects::nonNull).toList();
    }

    /**
     * Makes one attempt to commit, or joins that of a hedged request, whose locks it would only
     * wait for.
     *
     * @param sizeBytes the size of the request
     * @return completes when the decision is durable. After a {@link RegionException}, this attempt
     *     has had no effect.
     */
    public CompletableFuture<CommandResult> commit(
            CommitPlan plan, int sizeBytes, RegionWriter anchor) {
        ClientRequestId id = anchor.requestId();
        if (id == null) {
            return attempt(plan, sizeBytes, anchor);
        }
        var request = new RegionRequest(anchor.tenure().peer().id(), id);
        CompletableFuture<CommandResult> outcome = new CompletableFuture<>();
        CompletableFuture<CommandResult> earlier = outcomes.putIfAbsent(request, outcome);
        if (earlier != null) {
            return earlier;
        }
        Futures.started(() -> attempt(plan, sizeBytes, anchor))
                .whenComplete((result, failure) -> {
                    outcomes.remove(request);
                    Futures.complete(outcome, result, failure);
                });
        return outcome;
    }

    private CompletableFuture<CommandResult> attempt(
            CommitPlan plan, int sizeBytes, RegionWriter anchor) {
        int retainedBytes = sizeBytes + plan.steps().size() * STEP_OVERHEAD_BYTES;
        MemoryBudget budget =
                retainedBytes < CongestionWindow.LARGE_BYTES ? smallBudget : largeBudget;
        var reserved = budget.tryReserveRequest(anchor.user(), retainedBytes, false);
        if (reserved == null) {
            throw RegionErrors.serverIsBusy(RejectionReason.TRANSACTION_MEMORY);
        }
        CompletableFuture<CommandResult> outcome = new CompletableFuture<>();
        // A fallback would end the reservations of a transaction with priority.
        Futures.started(() ->
                        run(
                                plan,
                                anchor,
                                plan.priority().equals(CommitPriority.NONE),
                                loop.scheduler().nanoTime(),
                                outcome))
                .whenComplete((_, failure) -> {
                    reserved.close();
                    if (failure != null) {
                        outcome.completeExceptionally(failure);
                    }
                });
        return outcome;
    }

    /**
     * Completes {@code outcome} with the decision, and the returned future after the second phase.
     */
    private CompletableFuture<?> run(
            CommitPlan plan,
            RegionWriter anchor,
            boolean tryParallel,
            long startNanos,
            CompletableFuture<CommandResult> outcome) {
        UUID id = new UUID(idPrefix, lastId.incrementAndGet());
        CommitAttempt attempt = new CommitAttempt(id, plan, anchor, preparer, cluster);
        attempts.add(id);
        return Futures.started(() -> attempt.decide(tryParallel))
                .<CompletableFuture<?>>handle((ended, failure) -> {
                    attempts.remove(id);
                    CompletableFuture<?> finished = Futures.started(() -> attempt.finish(recovery));
                    if (ended instanceof CommitAttempt.NeedsKeyOrder) {
                        // With a new ID, because a delayed abort could otherwise release the new
                        // locks.
                        fallbacks.increment();
                        return run(plan, anchor, false, startNanos, outcome);
                    }
                    if (ended instanceof CommitAttempt.Reserved) {
                        return priorityAfterBackoff(plan, startNanos)
                                .thenCompose(priority ->
                                        run(
                                                plan.withPriority(priority),
                                                anchor,
                                                false,
                                                startNanos,
                                                outcome));
                    }
                    if (ended instanceof CommitAttempt.Result(CommandResult result)) {
                        counterOf(result).increment();
                        outcome.complete(result);
                    } else {
                        counterOf(null).increment();
                        outcome.completeExceptionally(failure);
                    }
                    return finished;
                })
                .thenCompose(finished -> finished);
    }

    /**
     * A commit without priority gets one, so that it waits only for the transactions that have one
     * now.
     */
    private CompletableFuture<CommitPriority> priorityAfterBackoff(
            CommitPlan plan, long startNanos) {
        Duration waited = Duration.ofNanos(loop.scheduler().nanoTime() - startNanos);
        if (CommitPriority.NONE.afterWaiting(waited).equals(CommitPriority.FIRST)) {
            return CompletableFuture.completedFuture(CommitPriority.FIRST);
        }
        CompletableFuture<CommitPriority> priority =
                plan.priority().equals(CommitPriority.NONE)
                        ? cluster.timestamp()
                                .handle((now, failure) ->
                                        failure == null
                                                ? new CommitPriority(now, false)
                                                : CommitPriority.FIRST)
                        : CompletableFuture.completedFuture(plan.priority());
        return priority.thenApplyAsync(
                each -> each.afterWaiting(waited),
                loop.scheduler().delayedExecutor(RESERVED_BACKOFF.plus(waited.dividedBy(4))));
    }

    private Counter counterOf(@Nullable CommandResult result) {
        if (result instanceof CommandResult.Committed
                || result instanceof CommandResult.BatchSwapped) {
            return committed;
        }
        boolean isConflict =
                result instanceof CommandResult.Aborted
                        || result instanceof CommandResult.BatchConflict;
        return isConflict ? conflicts : failed;
    }

    /** Prepares a part for the coordinator in another region. */
    public CompletableFuture<TxnPrepareResponse> prepare(
            Command.Prepare part, RegionWriter participant) {
        return Futures.started(
                        () -> preparer.prepare(participant.tenure(), part, participant::writeOnce))
                .thenApply(Vote::toResponse)
                .exceptionallyCompose(failure -> {
                    if (Futures.unwrap(failure) instanceof ReservedException) {
                        return CompletableFuture.completedFuture(
                                TxnPrepareResponse.newBuilder().setReserved(true).build());
                    }
                    ServerIsBusy busy = Vote.busyReason(failure);
                    return busy == null
                            ? CompletableFuture.failedFuture(failure)
                            : CompletableFuture.completedFuture(
                                    TxnPrepareResponse.newBuilder().setBusy(busy).build());
                });
    }

    /** Returns whether an attempt is running. Its anchor may prepare after the participants. */
    public boolean isCoordinating(UUID id) {
        return attempts.contains(id);
    }

    /** Removes the metrics. Idempotent. */
    @Override
    public void close() {
        metrics.close();
    }
}
