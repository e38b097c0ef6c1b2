package io.flaredb.server.clock;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.rpc.time.TimeSource;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;

class RegionClockTest {
    // System.nanoTime() may overflow.
    private final AtomicLong nanos = new AtomicLong(Long.MAX_VALUE - 1_000);
    private final ElapsedClock elapsed = new ElapsedClock(new TimeSource(() -> 0, nanos::get));

    @Test
    void continuesFromTheStoredTime() {
        RegionClock clock = clockAt(5_000);
        advance(Duration.ofMillis(700));
        assertThat(clock.nowMillis()).isEqualTo(5_700);
    }

    @Test
    void countsAForwardJumpAsOneIntervalAndIgnoresABackwardJump() {
        RegionClock clock = clockAt(5_000);
        advance(Duration.ofHours(1));
        assertThat(clock.nowMillis()).isEqualTo(5_100);
        advance(Duration.ofHours(-2));
        assertThat(clock.nowMillis()).isEqualTo(5_100);
        advance(Duration.ofMillis(50));
        assertThat(clock.nowMillis()).isEqualTo(5_150);
    }

    @Test
    void losesNoTimeWhenItsOwnStampIsApplied() {
        RegionClock clock = clockAt(5_000);
        long stamp = clock.stamp(3);
        advance(Duration.ofMillis(400));
        clock.onApplied(3, stamp);
        assertThat(clock.nowMillis()).isEqualTo(5_400);
    }

    @Test
    void movesBackToTheStampOfAnotherLeader() {
        RegionClock clock = clockAt(5_000);
        clock.stamp(3);
        advance(Duration.ofMillis(900));
        clock.onApplied(4, 5_200);
        advance(Duration.ofMillis(10));
        assertThat(clock.nowMillis()).isEqualTo(5_210);
    }

    @Test
    void needsNoSamplingUntilTheFirstStamp() {
        AtomicInteger starts = new AtomicInteger();
        elapsed.whenUsed(starts::incrementAndGet);
        RegionClock clock = clockAt(0);
        assertThat(clock.nowMillis()).isZero();
        assertThat(starts).hasValue(0);
        assertThat(clock.stamp(1)).isEqualTo(1);
        clock.onApplied(2, 7);
        assertThat(starts).hasValue(1);
    }

    private RegionClock clockAt(long storedMillis) {
        RegionClock clock = new RegionClock(elapsed);
        clock.resetTo(storedMillis);
        return clock;
    }

    private void advance(Duration time) {
        nanos.addAndGet(time.toNanos());
    }
}
