package io.flaredb.it.torture.verdict;

import static io.flaredb.it.torture.verdict.AvailabilityAudit.MAX_OUTAGE;
import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.client.UnavailableException;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.IntPredicate;
import org.junit.jupiter.api.Test;

class AvailabilityAuditTest {
    private final AtomicLong nanos = new AtomicLong();
    private final ProblemLog problems = new ProblemLog();

    @Test
    void reportsOneFailingProbeAlthoughAnotherSucceeds() {
        check(MAX_OUTAGE.dividedBy(2), attempt -> true);

        assertThat(problems.all())
                .singleElement()
                .asString()
                .startsWith("NO_FAILOVER: writes during closed-port failed for 30 s");
    }

    @Test
    void reportsAnOutageThatBeginsAfterASuccess() {
        check(MAX_OUTAGE.dividedBy(2), attempt -> attempt > 1);

        assertThat(problems.count(ProblemLog.Kind.NO_FAILOVER)).isOne();
    }

    @Test
    void acceptsSeveralShortOutages() {
        check(MAX_OUTAGE.dividedBy(2), attempt -> attempt % 2 == 1);

        assertThat(problems.all()).isEmpty();
    }

    @Test
    void acceptsOneStalledAttempt() {
        check(MAX_OUTAGE.multipliedBy(2), attempt -> attempt == 1);

        assertThat(problems.all()).isEmpty();
    }

    private void check(Duration timePerFailure, IntPredicate fails) {
        AtomicInteger attempts = new AtomicInteger();
        Runnable write =
                () -> {
                    if (fails.test(attempts.incrementAndGet())) {
                        nanos.addAndGet(timePerFailure.toNanos());
                        throw new UnavailableException("no leader", null);
                    }
                };
        new AvailabilityAudit(Map.of("writes", write, "timestamps", () -> {}), nanos::get, problems)
                .check("closed-port");
    }
}
