package io.flaredb.it.torture.verdict;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class FencingAuditTest {
    private final ProblemLog problems = new ProblemLog();
    private final FencingAudit audit = new FencingAudit("lock", problems);

    private void assertProblem(String text) {
        assertThat(problems.all()).containsExactly("FENCING: lock: " + text);
    }

    @Test
    void acceptsDelayedResponsesAndFencedWrites() {
        audit.recordAcquired(0, 7);
        audit.recordAcquired(0, 5);
        audit.recordHeld(7, 7);
        audit.recordWritten(7, 7, 2);
        audit.recordWritten(5, 5, 1);
        audit.recordFenced(5, false);

        assertThat(problems.all()).isEmpty();
        assertThat(audit.acquisitions()).isEqualTo(2);
        assertThat(audit.fencedWrites()).isEqualTo(1);
    }

    @Test
    void detectsRepeatedToken() {
        audit.recordAcquired(0, 5);
        audit.recordAcquired(0, 5);

        assertProblem("two acquisitions returned token 5");
    }

    @Test
    void detectsDecreasingToken() {
        audit.recordAcquired(0, 5);
        audit.recordAcquired(audit.highestToken(), 4);

        assertProblem("an acquisition returned token 4 after 5");
    }

    @Test
    void detectsWriteThatStartedAfterLaterAcquisition() {
        audit.recordWritten(7, 5, 1);

        assertProblem("a write with token 5 succeeded after token 7 was issued");
    }

    @Test
    void detectsWriteThatWasAppliedAfterWriteOfLaterHolder() {
        audit.recordWritten(7, 7, 1);
        audit.recordWritten(5, 5, 2);

        assertProblem("a write with token 5 succeeded after token 7 was issued");
    }

    @Test
    void detectsThatWriteEvenIfItsResponseArrivesFirst() {
        audit.recordWritten(5, 5, 2);
        audit.recordWritten(7, 7, 1);

        assertProblem("a write with token 5 succeeded after token 7 was issued");
    }

    @Test
    void detectsTwoHolders() {
        audit.recordHeld(7, 5);

        assertProblem("token 5 was reported as held after 7");
    }

    @Test
    void detectsLossOfWhichTheHolderWasNotTold() {
        audit.recordFenced(5, true);

        assertProblem("token 5 was rejected but is still reported as held");
    }
}
