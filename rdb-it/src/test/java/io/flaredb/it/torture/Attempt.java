package io.flaredb.it.torture;

import io.flaredb.client.CorruptionException;
import io.flaredb.client.FlareDbException;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.WriteOutcome;
import io.flaredb.it.history.Recorder.Call;
import io.flaredb.it.torture.Tally.End;
import java.util.List;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.function.Supplier;

/**
 * Runs a client operation and records its outcome. An error that promises "no effect" is recorded
 * as such, so the checker detects a client that makes this promise wrongly.
 */
final class Attempt {
    private final Tally tally;
    private final Problems problems;
    private final Predicate<CorruptionException> isInjectedCorruption;
    private final boolean mayRejectWrites;

    /**
     * Creates a runner.
     *
     * @param isInjectedCorruption tests whether an injected fault explains a corruption error
     * @param mayRejectWrites whether the run includes faults that make a store reject writes
     */
    Attempt(
            Tally tally,
            Problems problems,
            Predicate<CorruptionException> isInjectedCorruption,
            boolean mayRejectWrites) {
        this.tally = tally;
        this.problems = problems;
        this.isInjectedCorruption = isInjectedCorruption;
        this.mayRejectWrites = mayRejectWrites;
    }

    /** The outcome of an operation. */
    sealed interface Ended<A> {
        record Answered<A>(A response) implements Ended<A> {}

        record NoEffect<A>() implements Ended<A> {}

        record Unknown<A>() implements Ended<A> {}
    }

    /**
     * Runs an operation on keys of one region. If the outcome is unknown, asks the client once to
     * resolve it.
     *
     * @param calls one call per key; the caller completes them if the operation succeeds
     * @param mapResolved maps the resolved outcome of a write to the outcome of the operation
     */
    <A> Ended<A> at(
            Tally.Kind kind,
            List<TorturedKey> keys,
            List<? extends Call<?, ?>> calls,
            Supplier<A> operation,
            Function<WriteOutcome, Ended<A>> mapResolved) {
        keys.forEach(TorturedKey::called);
        int region = keys.getFirst().region();
        try {
            A response = operation.get();
            tally.ended(kind, End.ACKNOWLEDGED, region);
            return new Ended.Answered<>(response);
        } catch (FlareDbException e) {
            return switch (e) {
                case UnavailableException unavailable -> noEffect(kind, region, calls);
                case RequestRejectedException refused -> {
                    if (!mayRejectWrites) {
                        problems.report(Problems.Kind.UNEXPECTED_ERROR, kind + " " + refused);
                    }
                    yield noEffect(kind, region, calls);
                }
                case OutcomeUnknownException unknown ->
                        resolve(unknown, kind, keys, calls, mapResolved);
                case InvalidRequestException invalid -> {
                    problems.report(Problems.Kind.UNEXPECTED_ERROR, kind + " " + invalid);
                    yield noEffect(kind, region, calls);
                }
                case CorruptionException corruption -> failed(corruption, kind, keys);
            };
        } catch (RuntimeException e) {
            return failed(e, kind, keys);
        }
    }

    private <A> Ended<A> resolve(
            OutcomeUnknownException outcome,
            Tally.Kind kind,
            List<TorturedKey> keys,
            List<? extends Call<?, ?>> calls,
            Function<WriteOutcome, Ended<A>> mapResolved) {
        int region = keys.getFirst().region();
        try {
            Ended<A> ended = mapResolved.apply(outcome.resolve());
            tally.resolved();
            return switch (ended) {
                case Ended.Answered<A> completed -> {
                    tally.ended(kind, End.ACKNOWLEDGED, region);
                    yield completed;
                }
                case Ended.NoEffect<A> none -> noEffect(kind, region, calls);
                case Ended.Unknown<A> unknown -> unknown(kind, keys);
            };
        } catch (OutcomeUnknownException e) {
            return unknown(kind, keys);
        } catch (RuntimeException e) {
            return failed(e, kind, keys);
        }
    }

    /** Reports an unexpected error, unless an injected fault explains it. */
    private <A> Ended<A> failed(RuntimeException e, Tally.Kind kind, List<TorturedKey> keys) {
        if (!(e instanceof CorruptionException corruption)
                || !isInjectedCorruption.test(corruption)) {
            problems.report(Problems.Kind.UNEXPECTED_ERROR, kind + " " + e);
        }
        return unknown(kind, keys);
    }

    private <A> Ended<A> noEffect(Tally.Kind kind, int region, List<? extends Call<?, ?>> calls) {
        calls.forEach(Call::hadNoEffect);
        tally.ended(kind, End.FAILED, region);
        return new Ended.NoEffect<>();
    }

    private <A> Ended<A> unknown(Tally.Kind kind, List<TorturedKey> keys) {
        keys.forEach(TorturedKey::leftUnknown);
        tally.ended(kind, End.UNKNOWN, keys.getFirst().region());
        return new Ended.Unknown<>();
    }
}
