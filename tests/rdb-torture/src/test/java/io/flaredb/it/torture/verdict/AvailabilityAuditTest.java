package io.flaredb.it.torture.verdict;

import static io.flaredb.it.torture.verdict.AvailabilityAudit.MAX_OUTAGE;
import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.client.UnavailableException;
import io.flaredb.net.flow.Deadline;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.IntPredicate;
import org.junit.jupiter.api.Test;

class AvailabilityAuditTest {
    private final AtomicLong nanos = new AtomicLong();
    private final ProblemLog problems = new ProblemLog();

    @Test
    void reportsOneFailingProbeAlthoughAnotherSucceeds() throws InterruptedException {
        check(MAX_OUTAGE.dividedBy(2), attempt -> true);

        assertThat(problems.all())
                .singleElement()
                .asString()
                .startsWith("NO_FAILOVER: writes during closed-port failed for 30 s");
    }

    @Test
    void reportsAnOutageThatBeginsAfterASuccess() throws InterruptedException {
        check(MAX_OUTAGE.dividedBy(2), attempt -> attempt > 1);

        assertThat(problems.count(ProblemLog.Kind.NO_FAILOVER)).isOne();
    }

    @Test
    void acceptsSeveralShortOutages() throws InterruptedException {
        check(MAX_OUTAGE.dividedBy(2), attempt -> attempt % 2 == 1);

        assertThat(problems.all()).isEmpty();
    }

    @Test
    void acceptsOneStalledAttempt() throws InterruptedException {
        check(MAX_OUTAGE.multipliedBy(2), attempt -> attempt == 1);

        assertThat(problems.all()).isEmpty();
    }

    @Test
    void reportsProbeThatNeverReturns() throws InterruptedException {
        Semaphore responses = new Semaphore(0);

        new AvailabilityAudit(
                        Map.of("timestamps", responses::acquireUninterruptibly),
                        nanos::get,
                        problems)
                .check("kill", Deadline.after(Duration.ZERO));
        responses.release(Integer.MAX_VALUE);

        assertThat(String.join("\n", problems.markdown()))
                .contains("NO_FAILOVER: timestamps during kill did not return", "### Thread dump");
    }

    private void check(Duration timePerFailure, IntPredicate fails) throws InterruptedException {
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
