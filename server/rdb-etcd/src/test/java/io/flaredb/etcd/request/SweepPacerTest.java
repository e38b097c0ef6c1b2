package io.flaredb.etcd.request;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class SweepPacerTest {
    private final SweepPacer pacer = new SweepPacer();

    @Test
    void slowStepIsFollowedByAnEqualPauseThatWritesDoNotExtend() {
        assertThat(pacer.pace(1_000, () -> 1_300)).isEqualTo(1_600);
        assertThat(pacer.pace(1_000, () -> 1_500)).isEqualTo(1_600);
    }

    @Test
    void keepsAFutureDeadlineAndLimitsThePause() {
        assertThat(pacer.pace(4_000, () -> 1_000)).isEqualTo(4_000);
        assertThat(pacer.pace(5_000, () -> 60_000)).isEqualTo(61_000);
    }
}
