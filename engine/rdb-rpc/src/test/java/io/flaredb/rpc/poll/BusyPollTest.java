package io.flaredb.rpc.poll;

import static java.util.concurrent.TimeUnit.MICROSECONDS;
import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.util.concurrent.Semaphore;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Tests the polling credit with a manual clock. */
class BusyPollTest {
    private static final long CHECK_NANOS = MICROSECONDS.toNanos(10);

    private long nowNanos = Long.MAX_VALUE - SECONDS.toNanos(61); // Overflows during the test.
    private long polledNanos;
    private final Semaphore permits = new Semaphore(1);
    private final BusyPoll poll = new BusyPoll(permits, () -> nowNanos);

    @BeforeEach
    void enableWithFullCredit() {
        BusyPoll.allow();
        nowNanos += SECONDS.toNanos(60);
    }

    /** Polls for work that arrives after {@code nanos}, then advances the clock to its arrival. */
    private boolean await(long nanos, long checkNanos) {
        long startNanos = nowNanos;
        boolean found =
                poll.poll(() -> {
                    boolean arrived = nowNanos - startNanos >= nanos;
                    nowNanos += arrived ? 0 : checkNanos;
                    return arrived;
                });
        polledNanos += nowNanos - startNanos;
        nowNanos = startNanos + Math.max(nanos, nowNanos - startNanos);
        return found;
    }

    private boolean awaitMicros(long micros) {
        return await(MICROSECONDS.toNanos(micros), CHECK_NANOS);
    }

    @Test
    void stopsPollingAfterOneMillisecond() {
        assertThat(awaitMicros(900)).isTrue();
        assertThat(awaitMicros(5_000)).isFalse();
        assertThat(polledNanos).isEqualTo(MICROSECONDS.toNanos(900 + 1_000));
    }

    @Test
    void keepsPollingWhenWorkIsRarelyLate() {
        for (int i = 1; i <= 10_000; i++) {
            boolean late = i % 15 == 0;
            assertThat(awaitMicros(late ? 2_000 : 200)).isEqualTo(!late);
        }
    }

    @Test
    void pollsUnderTwoPercentOfTimeAtLowWriteRate() {
        long startNanos = nowNanos;
        for (int i = 0; i < 2_000; i++) {
            awaitMicros(200); // disk sync
            awaitMicros(5_000); // idle until the next write
        }
        assertThat(polledNanos).isLessThan((nowNanos - startNanos) / 50);
    }

    @Test
    void pollsUnderTwoPercentOfTimeUnderCpuContention() {
        long startNanos = nowNanos;
        for (int i = 0; i < 50_000; i++) {
            await(MICROSECONDS.toNanos(200), MILLISECONDS.toNanos(4));
        }
        assertThat(polledNanos).isLessThan((nowNanos - startNanos) / 50);
    }

    @Test
    void resumesPollingWithinOneSecondWhenLoadReturns() {
        while (polledNanos < SECONDS.toNanos(3_600)) {
            await(MICROSECONDS.toNanos(200), SECONDS.toNanos(600)); // Simulates a paused process.
        }
        for (int i = 0; i < 1_000; i++) {
            awaitMicros(2_000);
        }
        for (int i = 0; i < 5_000; i++) {
            awaitMicros(200);
        }
        assertThat(awaitMicros(200)).isTrue();
    }

    @Test
    void doesNotPollWithoutPermit() {
        permits.acquireUninterruptibly();
        assertThat(poll.poll(() -> true)).isFalse();
        permits.release();
        assertThat(poll.poll(() -> true)).isTrue();
    }

    @Test
    void releasesPermitWhenCheckThrows() {
        BusyPoll.WorkCheck<IOException> failing =
                () -> {
                    throw new IOException("closed");
                };
        assertThatThrownBy(() -> poll.poll(failing)).hasMessage("closed");
        assertThat(permits.availablePermits()).isOne();
    }
}
