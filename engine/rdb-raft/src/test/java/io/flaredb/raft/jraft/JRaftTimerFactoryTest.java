package io.flaredb.raft.jraft;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.shaded.jraft.JRaftUtils;
import io.flaredb.shaded.jraft.core.Scheduler;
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
    void alignsDelaysToTheNearestTickUnlessTheyAreShorter() {
        long ms = 1_000_000;
        assertThat(JRaftTimerFactory.alignToTick(20 * ms, 100 * ms)).isEqualTo(80 * ms);
        assertThat(JRaftTimerFactory.alignToTick(-20 * ms, 100 * ms)).isEqualTo(120 * ms);
        assertThat(JRaftTimerFactory.alignToTick(20 * ms, 10 * ms)).isEqualTo(10 * ms);
    }
}
