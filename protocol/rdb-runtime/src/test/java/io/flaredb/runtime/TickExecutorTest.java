package io.flaredb.runtime;

import static java.util.concurrent.TimeUnit.DAYS;
import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.concurrent.TimeUnit.MINUTES;
import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

class TickExecutorTest {
    private final TickExecutor executor = new TickExecutor("test");

    @AfterEach
    void stop() {
        executor.shutdownNow();
    }

    @Test
    void taskWithoutInitialDelayDoesNotWaitForATick() throws Exception {
        CountDownLatch ran = new CountDownLatch(1);

        var _ = executor.scheduleWithFixedDelay(ran::countDown, 0, 1, DAYS);

        assertThat(ran.await(1, MINUTES)).isTrue();
    }

    /** Failure detectors count their rounds, so a burst of rounds would look like a failure. */
    @Test
    void slowRunIsNotFollowedByABurstOfRuns() throws Exception {
        long delayNanos = MILLISECONDS.toNanos(10);
        List<Long> gaps = new CopyOnWriteArrayList<>();
        long[] lastEnd = {System.nanoTime() - delayNanos};
        CountDownLatch runs = new CountDownLatch(4);
        Runnable task =
                () -> {
                    gaps.add(System.nanoTime() - lastEnd[0]);
                    LockSupport.parkNanos(3 * delayNanos);
                    lastEnd[0] = System.nanoTime();
                    runs.countDown();
                };

        var _ = executor.scheduleWithFixedDelay(task, 0, 10, MILLISECONDS);

        assertThat(runs.await(1, MINUTES)).isTrue();
        assertThat(gaps).allMatch(gap -> gap >= delayNanos / 2);
    }

    @Test
    void nextTickIsAtMostOneIntervalAway() {
        for (Duration interval : List.of(TickExecutor.TICK, Duration.ofSeconds(7))) {
            assertThat(TickExecutor.untilNext(interval)).isBetween(1L, interval.toNanos());
        }
    }
}
