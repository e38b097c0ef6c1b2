package io.flaredb.it.history.checker;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.it.history.HistoryBuilder;
import io.flaredb.it.history.Operation;
import io.flaredb.it.history.checker.CheckReport.Undecided;
import io.flaredb.it.history.checker.CheckReport.Verdict;
import io.flaredb.it.history.model.RawRegister;
import io.flaredb.it.history.model.RawRegister.Input;
import io.flaredb.it.history.model.RawRegister.Output;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class LinearizabilityCheckerTest {
    private static final Output DONE = new Output.Done();

    @Test
    void acceptsEmptyHistory() {
        assertThat(check(List.of(), CheckLimits.DEFAULT))
                .isEqualTo(new CheckReport(0, 0, List.of(), List.of()));
    }

    @Test
    void reportsUndecidedOnTimeout() {
        CheckReport report =
                check(List.of(put("key", 1, 2, "a")), new CheckLimits(Duration.ZERO, 1L << 20));

        assertThat(report.verdict()).isEqualTo(Verdict.UNDECIDED);
        assertThat(report.undecided())
                .containsExactly(new Undecided("key", Undecided.Reason.TIMEOUT));
    }

    @Test
    void reportsUndecidedAtMemoryLimit() {
        List<Operation<Input, Output>> history =
                IntStream.range(0, 100)
                        .mapToObj(i -> put("key", 2L * i, 2L * i + 1, "a" + i))
                        .toList();

        CheckReport report = check(history, new CheckLimits(Duration.ofMinutes(1), 4_000));

        assertThat(report.undecided())
                .containsExactly(new Undecided("key", Undecided.Reason.MEMORY));
        assertThat(check(history, CheckLimits.DEFAULT).verdict()).isEqualTo(Verdict.LINEARIZABLE);
    }

    @Test
    void reportsOnlyTheKeyWithTheViolation() {
        CheckReport report =
                check(
                        List.of(
                                put("right", 1, 10, "a"),
                                get("right", 2, 9, "a"),
                                put("wrong", 3, 4, "b"),
                                get("wrong", 5, 6, "a")),
                        CheckLimits.DEFAULT);

        assertThat(report.verdict()).isEqualTo(Verdict.VIOLATION);
        assertThat(report.violations())
                .extracting(CheckReport.Violation::key)
                .containsExactly("wrong");
        assertThat(report.keys()).isEqualTo(2);
        assertThat(report.operations()).isEqualTo(4);
    }

    @Test
    void explainsViolationWithShortestInvalidPrefix() {
        List<Operation<Input, Output>> history = new ArrayList<>();
        history.add(put("key", 1, 2, "a"));
        history.add(put("key", 3, 4, "b"));
        history.add(put("key", 5, 12, "c")); // concurrent with the stale read
        history.add(get("key", 7, 8, "a")); // stale
        history.add(get("key", 9, 10, "never written")); // a second, later violation

        CheckReport.Violation violation =
                check(history, CheckLimits.DEFAULT).violations().getFirst();

        assertThat(violation.unplaced()).contains("at 7").contains("at 8");
        assertThat(violation.placed()).isEqualTo(3);
        assertThat(violation.lastPlaced().getFirst()).contains("at 1");
        assertThat(violation.states()).containsExactlyInAnyOrder("Optional[b]", "Optional[c]");
        assertThat(violation.toString()).contains("key key").contains("at 7");
    }

    /** Each value has two writes with an unknown outcome, and either can explain a read. */
    @Test
    void findsViolationAmongManyUnknownWrites() {
        HistoryBuilder<Input, Output> builder = new HistoryBuilder<>();
        for (int i = 0; i < 60; i++) {
            builder.unknown(new Input.Put("value" + i % 30));
        }
        for (int i = 0; i < 30; i++) {
            builder.then(new Input.Put("x"), DONE).then(new Input.Get(), found("value" + i));
        }
        assertThat(check(builder.history(), CheckLimits.DEFAULT).verdict())
                .isEqualTo(Verdict.LINEARIZABLE);

        builder.then(new Input.Put("x"), DONE).then(new Input.Get(), found("value"));
        assertThat(check(builder.history(), CheckLimits.DEFAULT).verdict())
                .isEqualTo(Verdict.VIOLATION);
    }

    private static CheckReport check(List<Operation<Input, Output>> history, CheckLimits limits) {
        return new LinearizabilityChecker<>(new RawRegister(), limits).check(history);
    }

    private static Operation<Input, Output> put(
            String key, long calledAt, long returnedAt, String value) {
        return Operation.returned(0, key, calledAt, returnedAt, new Input.Put(value), DONE);
    }

    private static Operation<Input, Output> get(
            String key, long calledAt, long returnedAt, String value) {
        return Operation.returned(1, key, calledAt, returnedAt, new Input.Get(), found(value));
    }

    private static Output found(String value) {
        return new Output.Found(Optional.of(value));
    }
}
