package io.flaredb.rpc.monitor;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Test;

class TimeBoundsTest {
    private static final TimeBounds RIGHT = TimeBounds.exactly(1_000);
    private static final TimeBounds AHEAD = TimeBounds.exactly(9_000);

    @Test
    void oneWrongClockOfThreeIsIgnored() {
        assertThat(TimeBounds.ofMost(List.of(AHEAD, RIGHT, RIGHT), 0)).isEqualTo(RIGHT);
    }

    @Test
    void twoServersOnAWrongMachineDoNotOutvoteTheThirdWhileAFourthIsDown() {
        assertThat(TimeBounds.ofMost(List.of(AHEAD, AHEAD, RIGHT), 1))
                .isEqualTo(new TimeBounds(1_000, 9_000));
    }
}
