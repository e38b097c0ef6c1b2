package io.flaredb.it.torture;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.it.history.Operation;
import io.flaredb.it.history.checker.CheckLimits;
import io.flaredb.it.history.file.HistoryFile;
import io.flaredb.it.history.model.RawRegister;
import io.flaredb.it.history.model.RawRegister.Input;
import io.flaredb.it.history.model.RawRegister.Output;
import io.flaredb.it.torture.TortureReport.Verdict;
import io.flaredb.it.torture.verdict.ProblemLog;
import io.flaredb.it.torture.workload.CoordinationWorkload;
import io.flaredb.it.torture.workload.OperationStats;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class HistoryCheckTest {
    /** Enough operations for the checker to test its timeout. */
    private static final int MANY = 5_000;

    private static final CheckLimits NO_TIME = new CheckLimits(Duration.ZERO, 1 << 30);

    private final ProblemLog problems = new ProblemLog();

    @TempDir Path directory;

    @Test
    void retriesKeyThatTimedOut() throws IOException {
        HistoryCheck verdicts = check(validHistory(), CheckLimits.DEFAULT);

        assertThat(verdicts.undecided()).isEmpty();
        assertThat(verdict(verdicts)).isEqualTo(Verdict.HOLDS);
    }

    @Test
    void findsViolationOnRetry() throws IOException {
        List<Operation<Input, Output>> history = validHistory();
        history.add(read(MANY, "never written"));

        assertThat(verdict(check(history, CheckLimits.DEFAULT))).isEqualTo(Verdict.BROKEN);
        assertThat(problems.count(ProblemLog.Kind.VIOLATION)).isEqualTo(1);
    }

    @Test
    void doesNotPassWithAnUndecidedKey() throws IOException {
        HistoryCheck verdicts = check(validHistory(), NO_TIME);

        assertThat(verdicts.undecided()).containsExactly("k");
        HistoryCheck amongMany = new HistoryCheck(1_000, MANY, verdicts.undecided());
        assertThat(verdict(amongMany)).isEqualTo(Verdict.UNDECIDED);
    }

    private HistoryCheck check(List<Operation<Input, Output>> history, CheckLimits retryLimits)
            throws IOException {
        return HistoryCheck.check(
                new RawRegister(),
                HistoryFile.raw(),
                history,
                (key, operations, _) -> {},
                NO_TIME,
                retryLimits,
                problems,
                directory);
    }

    private static List<Operation<Input, Output>> validHistory() {
        List<Operation<Input, Output>> history = new ArrayList<>();
        history.add(Operation.returned(0, "k", 0, 1, new Input.Put("a"), new Output.Done()));
        for (int i = 1; i < MANY; i++) {
            history.add(read(i, "a"));
        }
        return history;
    }

    private static Operation<Input, Output> read(int number, String value) {
        return Operation.returned(
                0,
                "k",
                2L * number,
                2L * number + 1,
                new Input.Get(),
                new Output.Found(Optional.of(value)));
    }

    private Verdict verdict(HistoryCheck verdicts) {
        OperationStats stats = new OperationStats();
        TortureReport report =
                new TortureReport(
                        TortureOptions.parse(List.of()),
                        stats,
                        new Timeline(stats),
                        problems,
                        verdicts,
                        new CoordinationWorkload.Coverage(0, 0, 0, 0, 0),
                        0,
                        0,
                        0,
                        0,
                        0,
                        0);
        assertThat(report.summary()).endsWith(" verdict=" + report.verdict());
        return report.verdict();
    }
}
