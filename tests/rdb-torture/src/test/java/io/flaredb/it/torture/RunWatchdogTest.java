package io.flaredb.it.torture;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.it.torture.verdict.ProblemLog;
import io.flaredb.net.flow.Timer;
import java.time.Duration;
import java.util.concurrent.CountDownLatch;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(60)
class RunWatchdogTest {
    private final ProblemLog problems = new ProblemLog();
    private final CountDownLatch aborted = new CountDownLatch(1);

    @Test
    void abortsRunWhoseMainThreadIsBlocked() throws InterruptedException {
        try (var ignored = new RunWatchdog(Duration.ZERO, problems, aborted::countDown)) {
            aborted.await();
        }

        assertThat(problems.all().toString())
                .contains("did not finish", "abortsRunWhoseMainThreadIsBlocked");
    }

    @Test
    void reportsExceptionOfTimerAction() {
        try (var ignored = new RunWatchdog(Duration.ofDays(1), problems, aborted::countDown);
                Timer timer = new Timer("test-timer")) {
            timer.after(
                    Duration.ofDays(1).toNanos(),
                    () -> {
                        throw new IllegalStateException("thrown by this test");
                    });
        }

        assertThat(problems.all().toString()).contains("thrown by this test");
        assertThat(aborted.getCount()).isOne();
    }
}
