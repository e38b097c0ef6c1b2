package io.flaredb.it.history.checker;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.it.history.HistoryBuilder;
import io.flaredb.it.history.checker.CheckReport.Verdict;
import io.flaredb.it.history.model.RawRegister;
import io.flaredb.it.history.model.RawRegister.Input;
import io.flaredb.it.history.model.RawRegister.Output;
import java.util.Optional;
import org.junit.jupiter.api.Test;

/** Hand-written violations that the checker must detect, and similar histories that are valid. */
class RawRegisterTest {
    private static final Input GET = new Input.Get();
    private static final Input DELETE = new Input.Delete();
    private static final Output DONE = new Output.Done();
    private static final Output ABSENT = new Output.Found(Optional.empty());

    private final HistoryBuilder<Input, Output> history = new HistoryBuilder<>();

    @Test
    void catchesAStaleRead() {
        history.then(put("a"), DONE).then(put("b"), DONE).then(GET, found("a"));

        assertViolation();
    }

    @Test
    void allowsReadConcurrentWithPutToReturnOldValue() {
        history.then(put("a"), DONE);
        HistoryBuilder<Input, Output>.Open put = history.call(put("b"));
        history.then(GET, found("a")).then(GET, found("b"));
        put.returns(DONE);

        assertLinearizable();
    }

    @Test
    void catchesALostPut() {
        history.then(put("a"), DONE).then(GET, ABSENT);
        assertViolation();
    }

    @Test
    void catchesALostDelete() {
        history.then(put("a"), DONE).then(DELETE, DONE).then(GET, found("a"));
        assertViolation();
    }

    @Test
    void allowsEitherOrderOfConcurrentPutsButNotBoth() {
        HistoryBuilder<Input, Output>.Open one = history.call(put("a"));
        HistoryBuilder<Input, Output>.Open other = history.call(put("b"));
        one.returns(DONE);
        other.returns(DONE);
        history.then(GET, found("a"));
        assertLinearizable();

        history.then(GET, found("b"));
        assertViolation();
    }

    @Test
    void catchesReadOfValueThatWasNeverWritten() {
        history.then(put("a"), DONE).unknown(put("b")).then(GET, found("c"));

        assertViolation();
    }

    @Test
    void allowsAnUnknownPutToBeSeenLate() {
        history.unknown(put("a")).then(put("b"), DONE).then(GET, found("b")).then(GET, found("a"));

        assertLinearizable();
    }

    @Test
    void allowsAnUnknownPutNeverToBeSeen() {
        history.unknown(put("a")).unknown(DELETE).then(put("b"), DONE).then(GET, found("b"));

        assertLinearizable();
    }

    @Test
    void catchesUnknownPutThatIsRolledBack() {
        history.then(put("b"), DONE).unknown(put("a")).then(GET, found("a")).then(GET, found("b"));

        assertViolation();
    }

    /** The search first uses the unknown put for the first read and has to backtrack. */
    @Test
    void allowsUnknownPutToExplainLaterRead() {
        history.unknown(put("a"));
        HistoryBuilder<Input, Output>.Open one = history.call(put("a"));
        HistoryBuilder<Input, Output>.Open other = history.call(put("b"));
        one.returns(DONE);
        other.returns(DONE);
        history.then(GET, found("a"))
                .then(put("b"), DONE)
                .then(GET, found("b"))
                .then(GET, found("a"));

        assertLinearizable();
    }

    @Test
    void catchesUnknownPutThatIsAppliedTwice() {
        history.unknown(put("a")).then(GET, found("a")).then(put("b"), DONE).then(GET, found("a"));

        assertViolation();
    }

    @Test
    void catchesAnUnknownPutThatIsSeenBeforeItsCall() {
        history.then(GET, found("a")).unknown(put("a"));

        assertViolation();
    }

    private void assertLinearizable() {
        assertThat(check()).returns(Verdict.LINEARIZABLE, CheckReport::verdict);
    }

    private void assertViolation() {
        assertThat(check()).returns(Verdict.VIOLATION, CheckReport::verdict);
    }

    private CheckReport check() {
        return new LinearizabilityChecker<>(new RawRegister(), CheckLimits.DEFAULT)
                .check(history.history());
    }

    private static Input put(String value) {
        return new Input.Put(value);
    }

    private static Output found(String value) {
        return new Output.Found(Optional.of(value));
    }
}
