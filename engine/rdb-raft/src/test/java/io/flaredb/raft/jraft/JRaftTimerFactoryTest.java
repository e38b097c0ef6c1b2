package io.flaredb.raft.jraft;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.shaded.jraft.JRaftUtils;
import io.flaredb.shaded.jraft.core.Scheduler;
import io.flaredb.shaded.jraft.util.timer.Timeout;
import io.flaredb.shaded.jraft.util.timer.Timer;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

class JRaftTimerFactoryTest {
    @Test
    void overridesDefaultTimerFactory() {
        assertThat(JRaftUtils.raftTimerFactory()).isInstanceOf(JRaftTimerFactory.class);
    }

    @Test
    void capsDelayCausedByClockRollback() {
        Scheduler timers = new JRaftTimerFactory().getRaftScheduler(false, 1, "test");
        try {
            long seconds =
                    timers.schedule(() -> {}, 15, TimeUnit.MINUTES).getDelay(TimeUnit.SECONDS);
            assertThat(seconds).isLessThanOrEqualTo(JRaftTimerFactory.MAX_DELAY.toSeconds());
        } finally {
            timers.shutdown();
        }
    }

    @Test
    void heartbeatIsAtMostFiveMillisecondsLateAndAShortDelayIsExact() {
        long ms = 1_000_000;
        assertThat(JRaftTimerFactory.alignHeartbeat(333 * ms)).isBetween(4 * ms, 338 * ms);
        assertThat(JRaftTimerFactory.alignHeartbeat(100 * ms)).isBetween(21 * ms, 105 * ms);
        assertThat(JRaftTimerFactory.alignHeartbeat(10 * ms)).isEqualTo(10 * ms);
    }

    @Test
    void cancelledTimeoutDoesNotRunAlthoughItIsDue() {
        Timer timer = new JRaftTimerFactory().getVoteTimer(false, "test");
        CompletableFuture<Boolean> release = new CompletableFuture<>();
        CompletableFuture<Boolean> isDue = new CompletableFuture<>();
        CompletableFuture<Boolean> ran = new CompletableFuture<>();
        CompletableFuture<Boolean> later = new CompletableFuture<>();
        timer.newTimeout(timeout -> release.join(), 0, TimeUnit.MILLISECONDS);
        Timeout cancelled =
                timer.newTimeout(timeout -> ran.complete(true), 50, TimeUnit.MILLISECONDS);
        timer.newTimeout(timeout -> later.complete(true), 100, TimeUnit.MILLISECONDS);
        new JRaftTimerFactory()
                .getVoteTimer(false, "other")
                .newTimeout(timeout -> isDue.complete(true), 100, TimeUnit.MILLISECONDS);
        isDue.join();

        cancelled.cancel();
        release.complete(true);

        later.join();
        assertThat(ran).isNotDone();
    }
}
