package io.flaredb.it.torture;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.it.torture.verdict.ProblemLog;
import java.time.Duration;
import java.util.concurrent.CountDownLatch;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(60)
class LoadPeriodTest {
    private final ProblemLog problems = new ProblemLog();
    private final CountDownLatch stopped = new CountDownLatch(1);

    @Test
    void stopsWorkloadWhileTheMainThreadAndAnotherWorkloadAreBlocked() throws InterruptedException {
        LoadPeriod period = new LoadPeriod(Duration.ofMillis(1), problems);

        period.atEnd(stopped::await, stopped::countDown);

        stopped.await();
        assertThat(period.hasEnded()).isTrue();
    }

    @Test
    void shortensFaultThatWouldOutlastThePeriod() {
        LoadPeriod period = new LoadPeriod(Duration.ofMillis(1), problems);

        period.sleep(Duration.ofDays(1));

        assertThat(period.hasEnded()).isTrue();
    }

    @Test
    void stopsWorkloadEarlyIfTheRunIsAborted() throws InterruptedException {
        LoadPeriod period = new LoadPeriod(Duration.ofDays(1), problems);
        period.atEnd(stopped::countDown);
        assertThat(stopped.getCount()).isOne();

        period.finish();

        assertThat(stopped.getCount()).isZero();
    }
}
