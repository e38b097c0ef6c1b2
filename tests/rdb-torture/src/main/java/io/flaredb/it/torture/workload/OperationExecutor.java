package io.flaredb.it.torture.workload;

import io.flaredb.client.AccessDeniedException;
import io.flaredb.client.CasBatchResult;
import io.flaredb.client.CorruptionException;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.LeaseEndedException;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.WriteOutcome;
import io.flaredb.it.history.Recorder.Call;
import io.flaredb.it.torture.verdict.ProblemLog;
import io.flaredb.it.torture.verdict.ThreadDiagnostics;
import io.flaredb.it.torture.workload.OperationStats.Outcome;
import java.util.List;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.function.Supplier;
import org.assertj.core.util.Throwables;

/**
 * Runs a client operation and records its outcome. An error that promises "no effect" is recorded
 * as such, so the checker detects a client that makes this promise wrongly.
 */
public final class OperationExecutor {
    private final OperationStats stats;
    private final ProblemLog problems;
    private final Predicate<CorruptionException> isInjectedCorruption;
    private final boolean mayRejectWrites;

    /**
     * Creates a runner.
     *
     * @param isInjectedCorruption tests whether an injected fault explains a corruption error
     * @param mayRejectWrites whether the run includes faults that make a store reject writes
     */
    public OperationExecutor(
            OperationStats stats,
            ProblemLog problems,
            Predicate<CorruptionException> isInjectedCorruption,
            boolean mayRejectWrites) {
        this.stats = stats;
        this.problems = problems;
        this.isInjectedCorruption = isInjectedCorruption;
        this.mayRejectWrites = mayRejectWrites;
    }

    /** The outcome of an operation. */
    public sealed interface Result<A> {
        record Completed<A>(A response) implements Result<A> {}

        record NoEffect<A>() implements Result<A> {}

        record Unknown<A>() implements Result<A> {}
    }

    /**
     * Runs an operation on keys of one region. If the outcome is unknown, asks the client once to
     * resolve it.
     *
     * @param calls one call per key; the caller completes them if the operation succeeds
     * @param mapResolved maps the resolved outcome of a write to the outcome of the operation
     */
    <A> Result<A> execute(
            OperationStats.Kind kind,
            List<WorkloadKey> keys,
            List<? extends Call<?, ?>> calls,
            Supplier<A> operation,
            Function<WriteOutcome, Result<A>> mapResolved) {
        keys.forEach(WorkloadKey::countCall);
        try {
            A response = operation.get();
            stats.record(kind, Outcome.ACKNOWLEDGED);
            return new Result.Completed<>(response);
        } catch (FlareDbException e) {
            ThreadDiagnostics.recordError(e);
            return switch (e) {
                case UnavailableException unavailable -> noEffect(kind, calls);
                case RequestRejectedException refused -> {
                    if (!mayRejectWrites) {
                        problems.report(ProblemLog.Kind.UNEXPECTED_ERROR, kind + " " + refused);
                    }
                    yield noEffect(kind, calls);
                }
                case OutcomeUnknownException unknown ->
                        resolve(unknown, kind, keys, calls, mapResolved);
                case InvalidRequestException invalid -> {
                    problems.report(ProblemLog.Kind.UNEXPECTED_ERROR, kind + " " + invalid);
                    yield noEffect(kind, calls);
                }
                case AccessDeniedException denied -> {
                    problems.report(ProblemLog.Kind.UNEXPECTED_ERROR, kind + " " + denied);
                    yield noEffect(kind, calls);
                }
                case CorruptionException corruption -> failed(corruption, kind, keys);
            };
        } catch (RuntimeException e) {
            return failed(e, kind, keys);
        }
    }

    /**
     * Runs a write that returns no result, like {@link #execute}, and returns whether it is known
     * to have been applied.
     */
    boolean executeWrite(
            OperationStats.Kind kind,
            List<WorkloadKey> keys,
            List<? extends Call<?, ?>> calls,
            Runnable write) {
        Supplier<WriteOutcome> operation =
                () -> {
                    write.run();
                    return new WriteOutcome.Written();
                };
        return execute(kind, keys, calls, operation, OperationExecutor::fromResolvedWrite)
                instanceof Result.Completed;
    }

    /**
     * Runs an operation that is not part of a single-key history, like {@link #execute}.
     *
     * @param mapApplied maps a resolved outcome other than {@code NotApplied} to the response
     */
    public <A> Result<A> executeAndResolve(
            OperationStats.Kind kind, Supplier<A> operation, Function<WriteOutcome, A> mapApplied) {
        return execute(
                kind,
                List.of(),
                List.of(),
                operation,
                outcome ->
                        outcome instanceof WriteOutcome.NotApplied
                                ? new Result.NoEffect<>()
                                : new Result.Completed<>(mapApplied.apply(outcome)));
    }

    /** Runs a CAS batch, like {@link #execute}. */
    Result<CasBatchResult> executeBatch(List<WorkloadKey> keys, Supplier<CasBatchResult> batch) {
        return execute(
                OperationStats.Kind.CAS_BATCH,
                keys,
                List.of(),
                batch,
                outcome -> {
                    if (outcome instanceof WriteOutcome.Batch(CasBatchResult result)) {
                        return new Result.Completed<>(result);
                    }
                    if (outcome instanceof WriteOutcome.NotApplied) {
                        return new Result.NoEffect<>();
                    }
                    throw new IllegalStateException("a batch resolved to " + outcome);
                });
    }

    /**
     * Runs an operation without resolving an unknown outcome, and without counting it toward the
     * availability plot.
     *
     * @throws LeaseEndedException if the operation does; that is a response and not a failure
     */
    public <A> Result<A> attempt(OperationStats.Kind kind, Supplier<A> operation) {
        try {
            A response = operation.get();
            stats.count(kind, Outcome.ACKNOWLEDGED);
            return new Result.Completed<>(response);
        } catch (LeaseEndedException e) {
            stats.count(kind, Outcome.ACKNOWLEDGED);
            throw e;
        } catch (RuntimeException e) {
            recordFailure(kind, e);
            return hadNoEffect(e) ? new Result.NoEffect<>() : new Result.Unknown<>();
        }
    }

    /** Counts a failure, and reports it unless an injected fault explains it. */
    void recordFailure(OperationStats.Kind kind, Throwable failure) {
        ThreadDiagnostics.recordError(failure);
        stats.count(kind, hadNoEffect(failure) ? Outcome.FAILED : Outcome.UNKNOWN);
        boolean explained =
                switch (failure) {
                    case UnavailableException _ -> true;
                    case OutcomeUnknownException _ -> true;
                    case RequestRejectedException _ -> mayRejectWrites;
                    case CorruptionException corruption -> isInjectedCorruption.test(corruption);
                    default -> false;
                };
        if (!explained) {
            problems.report(ProblemLog.Kind.UNEXPECTED_ERROR, kind + " " + failure);
        }
    }

    private static boolean hadNoEffect(Throwable failure) {
        return failure instanceof UnavailableException
                || failure instanceof RequestRejectedException;
    }

    /** Returns the time since the start of the run. */
    public long nanos() {
        return stats.nanos();
    }

    /** A split can divide a write. Each key of a partial result may or may not be written. */
    private static Result<WriteOutcome> fromResolvedWrite(WriteOutcome outcome) {
        return switch (outcome) {
            case WriteOutcome.Written _ -> new Result.Completed<>(outcome);
            case WriteOutcome.NotApplied() -> new Result.NoEffect<>();
            case WriteOutcome.PartiallyWritten _ -> new Result.Unknown<>();
            case WriteOutcome.PartiallyDeleted _ -> new Result.Unknown<>();
            default ->
                    throw new IllegalStateException(
                            "a write without a result resolved to " + outcome);
        };
    }

    private <A> Result<A> resolve(
            OutcomeUnknownException outcome,
            OperationStats.Kind kind,
            List<WorkloadKey> keys,
            List<? extends Call<?, ?>> calls,
            Function<WriteOutcome, Result<A>> mapResolved) {
        try {
            Result<A> result = mapResolved.apply(outcome.resolve());
            stats.resolved();
            return switch (result) {
                case Result.Completed<A> completed -> {
                    stats.record(kind, Outcome.ACKNOWLEDGED);
                    yield completed;
                }
                case Result.NoEffect<A> none -> noEffect(kind, calls);
                case Result.Unknown<A> unknown -> unknown(kind, keys);
            };
        } catch (OutcomeUnknownException e) {
            ThreadDiagnostics.recordError(e);
            return unknown(kind, keys);
        } catch (RuntimeException e) {
            return failed(e, kind, keys);
        }
    }

    /** Reports an unexpected error, unless an injected fault explains it. */
    private <A> Result<A> failed(
            RuntimeException e, OperationStats.Kind kind, List<WorkloadKey> keys) {
        if (!(e instanceof CorruptionException corruption)
                || !isInjectedCorruption.test(corruption)) {
            problems.report(
                    ProblemLog.Kind.UNEXPECTED_ERROR, kind + " " + Throwables.getStackTrace(e));
        }
        return unknown(kind, keys);
    }

    private <A> Result<A> noEffect(OperationStats.Kind kind, List<? extends Call<?, ?>> calls) {
        calls.forEach(Call::hadNoEffect);
        stats.record(kind, Outcome.FAILED);
        return new Result.NoEffect<>();
    }

    private <A> Result<A> unknown(OperationStats.Kind kind, List<WorkloadKey> keys) {
        keys.forEach(WorkloadKey::countUnknown);
        stats.record(kind, Outcome.UNKNOWN);
        return new Result.Unknown<>();
    }
}
