package io.flaredb.it.history.checker;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.it.history.Operation;
import io.flaredb.it.history.checker.CheckReport.Verdict;
import io.flaredb.it.history.model.CasRegister;
import io.flaredb.it.history.model.Model;
import io.flaredb.it.history.model.RawRegister;
import io.flaredb.testlog.TestSeed;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.function.BiFunction;
import java.util.function.Function;
import org.junit.jupiter.api.Test;

/**
 * Runs the checker on random valid histories, and on the same histories with one response changed.
 * Replay a failure with {@code -Dflaredb.seed=} and the printed seed.
 */
class RandomHistoriesTest {
    private static final int TINY_HISTORIES = 1_500;
    private static final int LONG_HISTORIES = 40;
    private static final long HIGHEST_VERSION = 6; // small, so that changed versions collide

    private final long seed = TestSeed.get();
    private final Random random = new Random(seed);

    /**
     * A register type with its model, reference implementation and generators.
     *
     * @param reference the reference implementation that the brute-force checker uses
     */
    private record Kind<M, S, I, O>(
            Model<M, I, O> model,
            ReferenceRegister<S, I, O> register,
            ReferenceRegister<?, I, O> reference,
            Function<S, I> inputs,
            BiFunction<Random, O, O> change) {
        List<Operation<I, O>> record(Random random, int unknownPercent, int clients, int length) {
            return new HistoryGenerator<>(register, inputs, random, unknownPercent)
                    .record(clients, length);
        }

        Verdict verdict(List<Operation<I, O>> history) {
            return new LinearizabilityChecker<>(model, CheckLimits.DEFAULT)
                    .check(history)
                    .verdict();
        }
    }

    private Kind<?, ?, ?, ?> versioned() {
        return new Kind<>(
                new CasRegister(),
                new PlainCasRegister(HIGHEST_VERSION),
                new PlainCasRegister(2 * HIGHEST_VERSION), // updates can exceed the limit
                this::versionedInput,
                RandomHistoriesTest::changeVersioned);
    }

    private Kind<?, ?, ?, ?> raw() {
        return new Kind<>(
                new RawRegister(),
                new PlainRawRegister(),
                new PlainRawRegister(),
                _ -> rawInput(),
                RandomHistoriesTest::changeRaw);
    }

    @Test
    void agreesWithBruteForceOnTinyVersionedHistories() {
        agreesWithBruteForce(versioned());
    }

    @Test
    void agreesWithBruteForceOnTinyRawHistories() {
        agreesWithBruteForce(raw());
    }

    private <M, S, I, O> void agreesWithBruteForce(Kind<M, S, I, O> kind) {
        Map<Verdict, Integer> counts = new EnumMap<>(Verdict.class);
        for (int i = 0; i < TINY_HISTORIES; i++) {
            List<Operation<I, O>> valid =
                    kind.record(random, 10 + i % 30, 3, 3 + random.nextInt(4));
            assertThat(kind.verdict(valid))
                    .as("seed %d, history %d: %s", seed, i, valid)
                    .isEqualTo(Verdict.LINEARIZABLE);

            List<Operation<I, O>> changed = withOneResponseChanged(valid, kind.change());
            Verdict verdict = kind.verdict(changed);
            assertThat(verdict)
                    .as("seed %d, changed history %d: %s", seed, i, changed)
                    .isEqualTo(
                            BruteForceChecker.isLinearizable(kind.reference(), changed)
                                    ? Verdict.LINEARIZABLE
                                    : Verdict.VIOLATION);
            counts.merge(verdict, 1, Integer::sum);
        }
        assertThat(counts)
                .as("seed %d", seed)
                .containsOnlyKeys(Verdict.LINEARIZABLE, Verdict.VIOLATION);
    }

    private <I, O> List<Operation<I, O>> withOneResponseChanged(
            List<Operation<I, O>> history, BiFunction<Random, O, O> change) {
        int from = random.nextInt(history.size());
        List<Operation<I, O>> changed = new ArrayList<>(history);
        for (int i = 0; i < changed.size(); i++) {
            int index = (from + i) % changed.size();
            Operation<I, O> operation = changed.get(index);
            Optional<O> other = operation.output().map(output -> change.apply(random, output));
            if (!other.equals(operation.output())) {
                changed.set(
                        index,
                        new Operation<>(
                                operation.client(),
                                operation.key(),
                                operation.calledAt(),
                                operation.returnedAt(),
                                operation.input(),
                                other));
                break;
            }
        }
        return changed;
    }

    @Test
    void acceptsLongValidCasHistories() {
        acceptsLongValidHistories(versioned());
    }

    @Test
    void acceptsLongValidRawHistories() {
        acceptsLongValidHistories(raw());
    }

    private void acceptsLongValidHistories(Kind<?, ?, ?, ?> kind) {
        for (int i = 0; i < LONG_HISTORIES; i++) {
            assertLinearizable(kind, i % 2 == 0 ? 2 : 10, 8, 400);
        }
    }

    /** With many unknown outcomes the search must backtrack often. */
    @Test
    void acceptsValidHistoriesWithManyUnknownOutcomes() {
        for (int i = 0; i < TINY_HISTORIES; i++) {
            Kind<?, ?, ?, ?> kind = i % 2 == 0 ? versioned() : raw();
            assertLinearizable(kind, 20 + i % 30, 5, 30);
        }
    }

    private <M, S, I, O> void assertLinearizable(
            Kind<M, S, I, O> kind, int unknownPercent, int clients, int length) {
        List<Operation<I, O>> history = kind.record(random, unknownPercent, clients, length);
        assertThat(kind.verdict(history))
                .as("seed %d: %s", seed, history)
                .isEqualTo(Verdict.LINEARIZABLE);
    }

    private CasRegister.Input versionedInput(PlainCasRegister.Key key) {
        long expected = random.nextInt(4) > 0 ? key.version() : random.nextLong(HIGHEST_VERSION);
        return switch (random.nextInt(10)) {
            case 0, 1 -> new CasRegister.Input.Get();
            case 2, 3 -> new CasRegister.Input.Delete(expected);
            case 4 -> new CasRegister.Input.Overwrite(value(random));
            case 5 -> new CasRegister.Input.RangeDelete();
            default -> new CasRegister.Input.Put(expected, value(random));
        };
    }

    private RawRegister.Input rawInput() {
        return switch (random.nextInt(8)) {
            case 0 -> new RawRegister.Input.Delete();
            case 1, 2, 3, 4 -> new RawRegister.Input.Put(value(random));
            default -> new RawRegister.Input.Get();
        };
    }

    /** Uses few distinct values, so that several writes can often explain a read. */
    private static String value(Random random) {
        return String.valueOf((char) ('a' + random.nextInt(3)));
    }

    private static CasRegister.Output changeVersioned(Random random, CasRegister.Output output) {
        long version = 1 + random.nextLong(HIGHEST_VERSION);
        return switch (output) {
            case CasRegister.Output.Found found ->
                    random.nextBoolean()
                            ? new CasRegister.Output.Found(version, found.value())
                            : new CasRegister.Output.Found(found.version(), value(random));
            case CasRegister.Output.Absent absent ->
                    new CasRegister.Output.Found(version, value(random));
            case CasRegister.Output.Swapped swapped ->
                    random.nextBoolean()
                            ? new CasRegister.Output.Swapped(version)
                            : new CasRegister.Output.Conflict(version, Optional.of(value(random)));
            case CasRegister.Output.Conflict conflict ->
                    random.nextBoolean()
                            ? new CasRegister.Output.Conflict(0, Optional.empty())
                            : new CasRegister.Output.Conflict(version, Optional.of(value(random)));
            case CasRegister.Output.At at ->
                    new CasRegister.Output.At(random.nextLong(HIGHEST_VERSION));
        };
    }

    private static RawRegister.Output changeRaw(Random random, RawRegister.Output output) {
        return switch (output) {
            case RawRegister.Output.Done done -> done;
            case RawRegister.Output.Found found ->
                    new RawRegister.Output.Found(
                            random.nextInt(4) == 0 ? Optional.empty() : Optional.of(value(random)));
        };
    }
}
