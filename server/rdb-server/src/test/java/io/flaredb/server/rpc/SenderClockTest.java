package io.flaredb.server.rpc;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class SenderClockTest {
    private static final long MILLI = 1_000_000;
    private final SenderClock clock = new SenderClock();

    @Test
    void messageBehindABacklogHasAged() {
        assertThat(ageMillis(70_000, 0)).isZero();
        clock.onWaited(3_000 * MILLI);
        assertThat(ageMillis(70_010, 3_000)).isBetween(2_980L, 2_990L);
        assertThat(ageMillis(73_005, 3_005)).isZero();
    }

    @Test
    void stoppedClockOfTheClientHasNoEffectWithoutABacklog() {
        assertThat(ageMillis(70_000, 0)).isZero();
        clock.onWaited(0);
        assertThat(ageMillis(70_001, 60_000)).isZero();
    }

    private long ageMillis(long sentMillis, long nowMillis) {
        return nowMillis - clock.arrivalNanos(sentMillis, nowMillis * MILLI) / MILLI;
    }
}
