package io.flaredb.it.history.checker;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.it.history.HistoryBuilder;
import io.flaredb.it.history.checker.CheckReport.Verdict;
import io.flaredb.it.history.model.CasRegister;
import io.flaredb.it.history.model.CasRegister.Input;
import io.flaredb.it.history.model.CasRegister.Output;
import java.util.Optional;
import org.junit.jupiter.api.Test;

/** Hand-written violations that the checker must detect, and similar histories that are valid. */
class CasRegisterTest {
    private static final Input GET = new Input.Get();
    private static final Output ABSENT = new Output.Absent();
    private static final Output DELETED = new Output.Swapped(0);

    private final HistoryBuilder<Input, Output> history = new HistoryBuilder<>();

    @Test
    void catchesAStaleRead() {
        history.then(put(0, "a"), swapped(1))
                .then(put(1, "b"), swapped(2))
                .then(GET, found(1, "a"));

        assertViolation();
    }

    @Test
    void allowsReadConcurrentWithCasToReturnOldValue() {
        history.then(put(0, "a"), swapped(1));
        HistoryBuilder<Input, Output>.Open swap = history.call(put(1, "b"));
        history.then(GET, found(1, "a")).then(GET, found(2, "b"));
        swap.returns(swapped(2));

        assertLinearizable();
    }

    @Test
    void catchesNonMonotonicReadsDuringCas() {
        history.then(put(0, "a"), swapped(1));
        HistoryBuilder<Input, Output>.Open swap = history.call(put(1, "b"));
        history.then(GET, found(2, "b")).then(GET, found(1, "a"));
        swap.returns(swapped(2));

        assertViolation();
    }

    @Test
    void catchesALostUpdate() {
        history.then(put(0, "a"), swapped(1));
        HistoryBuilder<Input, Output>.Open one = history.call(put(1, "b"));
        HistoryBuilder<Input, Output>.Open other = history.call(put(1, "c"));
        one.returns(swapped(2));
        other.returns(swapped(2));

        assertViolation();
    }

    @Test
    void allowsOneOfTwoConcurrentSwapsToConflict() {
        history.then(put(0, "a"), swapped(1));
        HistoryBuilder<Input, Output>.Open one = history.call(put(1, "b"));
        HistoryBuilder<Input, Output>.Open other = history.call(put(1, "c"));
        one.returns(conflict(2, "c"));
        other.returns(swapped(2));

        assertLinearizable();
    }

    @Test
    void catchesLostCreate() {
        history.then(put(0, "a"), swapped(1)).then(GET, ABSENT);

        assertViolation();
    }

    @Test
    void catchesASwapThatWasAppliedTwice() {
        history.then(put(0, "a"), swapped(1))
                .then(put(1, "b"), swapped(2))
                .then(GET, found(3, "b"));

        assertViolation();
    }

    /** This is the bug that request IDs prevent. */
    @Test
    void catchesAConflictAgainstTheClientsOwnWrite() {
        history.then(put(0, "a"), swapped(1)).then(put(1, "b"), conflict(2, "b"));

        assertViolation();
    }

    @Test
    void allowsConflictWithEqualValueFromAnotherClient() {
        history.then(put(0, "a"), swapped(1))
                .unknown(put(1, "b"))
                .then(put(1, "b"), conflict(2, "b"));

        assertLinearizable();
    }

    @Test
    void catchesAnUnknownSwapThatWasAppliedTwice() {
        history.then(put(0, "a"), swapped(1))
                .unknown(put(1, "b"))
                .then(GET, found(2, "b"))
                .then(delete(2), DELETED)
                .then(GET, found(3, "b"));

        assertViolation();
    }

    @Test
    void catchesVersionReuseAfterDelete() {
        history.then(put(0, "a"), swapped(1))
                .then(put(1, "b"), swapped(2))
                .then(delete(2), DELETED)
                .then(put(0, "c"), swapped(2));

        assertViolation();
    }

    @Test
    void catchesVersionBelowAnEarlierOne() {
        history.then(put(0, "a"), swapped(7))
                .then(delete(7), DELETED)
                .then(delete(0), DELETED)
                .then(put(0, "b"), swapped(3));

        assertViolation();
    }

    @Test
    void allowsCreateAfterDeleteToSkipVersions() {
        history.then(put(0, "a"), swapped(1))
                .then(delete(1), DELETED)
                .then(put(0, "b"), swapped(9))
                .then(GET, found(9, "b"));

        assertLinearizable();
    }

    @Test
    void comparesVersionsUnsigned() {
        history.then(put(0, "a"), swapped(Long.MAX_VALUE))
                .then(delete(Long.MAX_VALUE), DELETED)
                .then(put(0, "b"), swapped(Long.MIN_VALUE))
                .then(put(Long.MIN_VALUE, "c"), swapped(Long.MIN_VALUE + 1));

        assertLinearizable();
    }

    @Test
    void catchesUnknownCreateThatReusesVersion() {
        history.then(put(0, "a"), swapped(3))
                .then(delete(3), DELETED)
                .unknown(put(0, "b"))
                .then(GET, found(3, "b"));

        assertViolation();
    }

    @Test
    void catchesUnknownCreateObservedAtTwoVersions() {
        history.unknown(put(0, "a")).then(GET, found(5, "a")).then(GET, found(6, "a"));

        assertViolation();
    }

    @Test
    void allowsAnUnknownCreateToBeSwappedBeforeItsVersionIsRead() {
        history.unknown(put(0, "a")).then(put(5, "b"), swapped(6)).then(GET, found(6, "b"));

        assertLinearizable();
    }

    @Test
    void catchesASwapThatSkipsAVersion() {
        history.then(put(0, "a"), swapped(1)).then(put(1, "b"), swapped(3));

        assertViolation();
    }

    @Test
    void catchesReadOfValueThatWasNeverWritten() {
        history.then(put(0, "a"), swapped(1)).unknown(put(1, "b")).then(GET, found(2, "c"));

        assertViolation();
    }

    @Test
    void catchesConflictWithNonexistentVersion() {
        history.then(put(0, "a"), swapped(1)).then(put(7, "b"), conflict(2, "a"));

        assertViolation();
    }

    @Test
    void catchesAConflictWithTheExpectedVersion() {
        history.then(put(0, "a"), swapped(1)).then(put(1, "b"), conflict(1, "a"));

        assertViolation();
    }

    @Test
    void allowsConflictWithCurrentVersion() {
        history.then(delete(4), new Output.Conflict(0, Optional.empty()))
                .then(put(0, "a"), swapped(1))
                .then(put(7, "b"), conflict(1, "a"))
                .then(delete(7), conflict(1, "a"))
                .then(put(0, "b"), conflict(1, "a"));

        assertLinearizable();
    }

    @Test
    void allowsAnUnknownSwapToBeSeen() {
        history.then(put(0, "a"), swapped(1))
                .unknown(put(1, "b"))
                .then(GET, found(1, "a"))
                .then(GET, found(2, "b"));

        assertLinearizable();
    }

    @Test
    void allowsAnUnknownSwapNeverToBeSeen() {
        history.then(put(0, "a"), swapped(1))
                .unknown(put(1, "b"))
                .then(put(1, "c"), swapped(2))
                .then(GET, found(2, "c"));

        assertLinearizable();
    }

    @Test
    void catchesUnknownSwapThatIsRolledBack() {
        history.then(put(0, "a"), swapped(1))
                .unknown(put(1, "b"))
                .then(GET, found(2, "b"))
                .then(GET, found(1, "a"));

        assertViolation();
    }

    @Test
    void allowsAnUnknownDeleteToBeSeenButNotUndone() {
        history.then(put(0, "a"), swapped(1)).unknown(delete(1)).then(GET, ABSENT);
        assertLinearizable();

        history.then(GET, found(1, "a"));
        assertViolation();
    }

    @Test
    void catchesBatchThatReportsStaleVersion() {
        history.then(put(0, "a"), swapped(1))
                .then(put(1, "b"), swapped(2))
                .then(put(1, "c"), at(1));

        assertViolation();
    }

    @Test
    void catchesCheckThatPassesAtNonexistentVersion() {
        history.then(put(0, "a"), swapped(1)).then(GET, at(2));

        assertViolation();
    }

    @Test
    void catchesBatchThatReportsVersionOfAbsentKey() {
        history.then(delete(1), at(1));

        assertViolation();
    }

    /** Another key of the batch had a conflict. */
    @Test
    void allowsBatchConflictWhileThisKeyMatches() {
        history.then(put(0, "a"), swapped(1))
                .then(put(1, "b"), at(1))
                .then(delete(1), at(1))
                .then(GET, found(1, "a"));

        assertLinearizable();
    }

    @Test
    void learnsVersionOfUnknownCreateFromBatchResponse() {
        history.unknown(put(0, "a")).then(GET, at(5));
        assertLinearizable();

        history.then(GET, found(6, "a"));
        assertViolation();
    }

    @Test
    void catchesKeyThatSurvivesRangeDelete() {
        history.then(put(0, "a"), swapped(1))
                .then(new Input.RangeDelete(), DELETED)
                .then(GET, found(1, "a"));

        assertViolation();
    }

    @Test
    void catchesVersionReuseAfterRangeDelete() {
        history.then(put(0, "a"), swapped(1))
                .then(new Input.RangeDelete(), DELETED)
                .then(put(0, "b"), swapped(1));

        assertViolation();
    }

    @Test
    void catchesRangeDeleteThatIsAppliedTwice() {
        history.then(put(0, "a"), swapped(1))
                .unknown(new Input.RangeDelete())
                .then(GET, ABSENT)
                .then(put(0, "b"), swapped(2));
        assertLinearizable();

        history.then(GET, ABSENT);
        assertViolation();
    }

    @Test
    void catchesOverwriteThatIsAppliedTwice() {
        history.then(put(0, "a"), swapped(1)).then(new Input.Overwrite("b"), swapped(2));
        assertLinearizable();

        history.then(new Input.Overwrite("c"), swapped(4));
        assertViolation();
    }

    private void assertLinearizable() {
        assertThat(check()).returns(Verdict.LINEARIZABLE, CheckReport::verdict);
    }

    private void assertViolation() {
        assertThat(check()).returns(Verdict.VIOLATION, CheckReport::verdict);
    }

    private CheckReport check() {
        return new LinearizabilityChecker<>(new CasRegister(), CheckLimits.DEFAULT)
                .check(history.history());
    }

    private static Input put(long expected, String value) {
        return new Input.Put(expected, value);
    }

    private static Input delete(long expected) {
        return new Input.Delete(expected);
    }

    private static Output swapped(long version) {
        return new Output.Swapped(version);
    }

    private static Output found(long version, String value) {
        return new Output.Found(version, value);
    }

    private static Output at(long version) {
        return new Output.At(version);
    }

    private static Output conflict(long version, String value) {
        return new Output.Conflict(version, Optional.of(value));
    }
}
