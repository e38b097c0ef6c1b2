package io.flaredb.it.torture.verdict;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class CounterAuditTest {
    private final ProblemLog problems = new ProblemLog();
    private final CounterAudit audit = new CounterAudit("k", problems);

    @Test
    void acceptsConcurrentWritesAndUnknownOutcomes() {
        audit.recordAcknowledged(0, 12, 2);
        audit.recordAcknowledged(0, 11, 1);
        audit.recordUnknown();
        audit.checkFinalValue(2);
        audit.checkFinalValue(3);

        assertThat(problems.all()).isEmpty();
    }

    @Test
    void detectsWriteThatWasAppliedTwice() {
        audit.recordAcknowledged(0, 2, 2);
        audit.checkFinalValue(2);

        assertThat(problems.all()).singleElement().asString().startsWith("DOUBLED");
    }

    @Test
    void detectsLostWrites() {
        audit.recordAcknowledged(0, 1, 1);
        audit.recordAcknowledged(0, 1, 1);
        audit.checkFinalValue(1);

        assertThat(problems.count(ProblemLog.Kind.LOST)).isEqualTo(2);
    }

    @Test
    void detectsDecreasingValueAndSkippedVersion() {
        audit.recordAcknowledged(0, 2, 2);
        audit.recordAcknowledged(audit.highestValue(), 1, 1);
        audit.recordAcknowledged(audit.highestValue(), 4, 3);

        assertThat(problems.count(ProblemLog.Kind.VIOLATION)).isEqualTo(2);
    }
}
