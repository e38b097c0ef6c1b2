package io.flaredb.client.internal.transaction;

import io.flaredb.client.FlareDbException;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.WriteOutcome;
import io.flaredb.client.internal.operation.AsyncCasClient;
import io.flaredb.client.internal.operation.OperationRunner;
import io.flaredb.client.internal.operation.RetriedFunction;
import io.flaredb.client.internal.retry.RetryLoop;
import io.flaredb.client.internal.retry.RetryableException;
import io.flaredb.client.internal.spi.Backend;
import io.flaredb.client.internal.spi.ExpiryMapper;
import io.flaredb.client.internal.spi.KvMessageMapper;
import io.flaredb.client.internal.spi.KvWrite;
import io.flaredb.client.transaction.AsyncTransaction;
import io.flaredb.client.transaction.Committed;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.CommitRequest;
import io.flaredb.proto.kv.CommitResponse;
import io.flaredb.proto.kv.KvMethod;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Executor;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/** Runs the body of a transaction and commits it, again after each conflict. Thread-safe. */
public final class TransactionRunner {
    private final Backend backend;
    private final AsyncCasClient cas;
    private final OperationRunner runner;
    private final RetryLoop retry;
    private final ConflictQueue conflicts;
    private final Executor readExecutor;

    /**
     * Creates the service.
     *
     * @param readExecutor completes the reads of a body
     */
    public TransactionRunner(
            Backend backend,
            AsyncCasClient cas,
            OperationRunner runner,
            RetryLoop retry,
            ConflictQueue conflicts,
            Executor readExecutor) {
        this.backend = backend;
        this.cas = cas;
        this.runner = runner;
        this.retry = retry;
        this.conflicts = conflicts;
        this.readExecutor = readExecutor;
    }

    /** Starts a transaction. Each run of its body starts on {@code executor}. */
    public <T extends @Nullable Object> CompletableFuture<Committed<T>> run(
            Function<AsyncTransaction, ? extends CompletionStage<T>> body, Executor executor) {
        RetriedFunction function = runner.newFunction(null);
        return function.cancellable(
                runner.startWrite(
                        "transaction",
                        key -> true,
                        deadline -> new Execution<T>(body, function, executor, deadline).start()));
    }

    /** All runs of one transaction. They are sequential. */
    private final class Execution<T extends @Nullable Object> {
        private final Function<AsyncTransaction, ? extends CompletionStage<T>> body;
        private final RetriedFunction function;
        private final Executor executor;
        private final Deadline deadline;
        private final PriorityTracker priority;
        private final ConflictQueue.Ticket ticket = conflicts.newTicket();

        Execution(
                Function<AsyncTransaction, ? extends CompletionStage<T>> body,
                RetriedFunction function,
                Executor executor,
                Deadline deadline) {
            this.body = body;
            this.function = function;
            this.executor = executor;
            this.deadline = deadline;
            this.priority = new PriorityTracker(cas, deadline);
        }

        CompletableFuture<Committed<T>> start() {
            return retry.run(deadline, this::runInTurn)
                    .whenComplete((result, error) -> {
                        function.finish();
                        ticket.release();
                    });
        }

        private CompletableFuture<Committed<T>> runInTurn() {
            return ticket.awaitRun(deadline)
                    .thenCompose(turn -> priority.beginRun(backend))
                    .thenCompose(begun -> runOnce());
        }

        private CompletableFuture<Committed<T>> runOnce() {
            ReadWriteSet state = new ReadWriteSet();
            LoopDetector loops = new LoopDetector(state, cas, deadline);
            AsyncTransaction tx =
                    new OptimisticTransaction(
                            state, priority, loops, deadline, function, readExecutor);
            try {
                return CompletableFuture.supplyAsync(
                                () -> function.call(() -> withDeadline(body.apply(tx), deadline)),
                                executor)
                        .thenCompose(stage -> stage)
                        .thenApply(value -> {
                            function.beginCommit();
                            return value;
                        })
                        .handle((value, error) -> {
                            if (loops.isOutdated()) {
                                throw conflict(state.close(/* withWrites= */ false));
                            }
                            return error == null
                                    ? commit(state, value)
                                    : failIfConsistent(
                                            state, function.toOperationFailure(error), 1);
                        })
                        .thenCompose(result -> result)
                        .whenComplete((committed, error) -> {
                            if (error != null
                                    && Futures.unwrap(error) instanceof RetryableException) {
                                function.onConflict();
                            }
                        });
            } catch (RejectedExecutionException e) {
                throw new UnavailableException(
                        "the transaction was abandoned: the client's executor rejected its body",
                        e);
            }
        }

        private CompletableFuture<Committed<T>> commit(ReadWriteSet state, T value) {
            CommitRequest request = state.close(/* withWrites= */ true);
            if (request.getOperationsCount() + request.getRangesCount() == 0) {
                return backend.timestamps(1, deadline)
                        .thenApply(range -> new Committed<>(value, range.first()));
            }
            if (!ticket.mayCommit(request)) {
                throw conflict(request);
            }
            return send(request)
                    .thenCompose(response ->
                            KvMessageMapper.toOutcome(response)
                                            instanceof WriteOutcome.Commit commit
                                    ? CompletableFuture.completedFuture(
                                            new Committed<>(value, commit.timestamp()))
                                    : failIfConsistent(state, rejectionOf(response), 0));
        }

        private static FlareDbException rejectionOf(CommitResponse response) {
            return response.hasIncrementFailed()
                    ? KeyState.cannotIncrement(
                            KvMessageMapper.toBytes(response.getIncrementFailed()))
                    : ExpiryMapper.cannotAttach();
        }

        /**
         * Reports the failure of a run, or a conflict if the run may have seen a state that never
         * existed.
         *
         * @param consistentReads the number of reads that need no validation. One read is
         *     consistent by itself, but not with what a later commit has found.
         */
        private CompletableFuture<Committed<T>> failIfConsistent(
                ReadWriteSet state, Throwable failure, int consistentReads) {
            CommitRequest reads = state.close(/* withWrites= */ false);
            // The validation also ends the reservations.
            int maxUnvalidated = priority.timestamp() == 0 ? consistentReads : 0;
            if (failure instanceof UnavailableException
                    || (reads.getOperationsCount() <= maxUnvalidated
                            && reads.getRangesCount() == 0)) {
                return CompletableFuture.failedFuture(failure);
            }
            return send(reads)
                    .handle((response, error) -> {
                        if (error == null) {
                            throw new CompletionException(failure);
                        }
                        Throwable cause = Futures.unwrap(error);
                        if (cause instanceof FlareDbException unverified) {
                            // A copy, because requests can share a failure.
                            cause = unverified.withCallerStack();
                            cause.addSuppressed(failure);
                        }
                        throw new CompletionException(cause);
                    });
        }

        /** Sends a commit. A conflict fails with {@link RetryableException}. */
        private CompletableFuture<CommitResponse> send(CommitRequest request) {
            if (deadline.isExpired()) {
                return CompletableFuture.failedFuture(timedOut(deadline));
            }
            var write =
                    new KvWrite<CommitRequest, CommitResponse, CommitResponse>(
                            KvMethod.COMMIT,
                            List.of(KvMessageMapper.anchorOf(request)),
                            (region, id) ->
                                    request.toBuilder()
                                            .setContext(region.context())
                                            .setRequestId(id)
                                            .setPriority(priority.timestamp())
                                            .build(),
                            response -> response,
                            KvMessageMapper::toOutcome);
            return backend.kv()
                    .write(write, deadline)
                    .handle((response, error) -> {
                        if (error != null) {
                            throw new CompletionException(
                                    failureOf(request, Futures.unwrap(error)));
                        }
                        if (response.hasConflict()) {
                            throw conflict(request);
                        }
                        return response;
                    });
        }

        private RetryableException conflict(CommitRequest request) {
            priority.onConflict(request);
            String message = "the transaction kept conflicting with other writes";
            // Others may be waiting for its reservations.
            return priority.timestamp() == 0
                    ? new RetryableException(message)
                    : RetryableException.withoutBackoff(message);
        }
    }

    /**
     * Abandons an asynchronous body at the deadline, without changing the caller's stage. Must run
     * as a part of the body, because a dependent from outside would mean that the stage is shared.
     */
    private static <T extends @Nullable Object> CompletableFuture<T> withDeadline(
            CompletionStage<T> body, Deadline deadline) {
        CompletableFuture<T> result = Futures.relay(body, Runnable::run, new CompletableFuture<>());
        if (!result.isDone()) {
            // A separate future, because the body can fail with a TimeoutException of its own.
            result.handle((value, error) -> true)
                    .orTimeout(deadline.remainingNanos(), TimeUnit.NANOSECONDS)
                    .exceptionally(timeout -> result.completeExceptionally(timedOut(deadline)));
        }
        return result;
    }

    /** A request without writes has no effect, whatever its outcome. */
    private static Throwable failureOf(CommitRequest request, Throwable cause) {
        return cause instanceof OutcomeUnknownException unknown
                        && request.getOperationsList().stream()
                                .allMatch(operation -> operation.hasCheck())
                ? new UnavailableException(
                        "cannot validate the transaction's reads: " + unknown.reason(),
                        cause.getCause())
                : cause;
    }

    static UnavailableException timedOut(Deadline deadline) {
        return new UnavailableException(
                "the transaction's body did not finish within the client's timeout"
                        + deadline.timeoutSuffix());
    }
}
