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

/** On a clock that only the test moves. */
class BusyPollTest {
    private static final long LOOK_NANOS = MICROSECONDS.toNanos(10);

    private long nowNanos = Long.MAX_VALUE - SECONDS.toNanos(61); // it will overflow
    private long polledNanos;
    private final Semaphore seats = new Semaphore(1);
    private final BusyPoll poll = new BusyPoll(seats, () -> nowNanos);

    @BeforeEach
    void allowAndRest() {
        BusyPoll.allow();
        nowNanos += SECONDS.toNanos(60);
    }

    /** Polls for work that comes after a time, and sleeps for what is left of that. */
    private boolean await(long nanos, long lookNanos) {
        long startNanos = nowNanos;
        boolean found =
                poll.poll(() -> {
                    boolean isThere = nowNanos - startNanos >= nanos;
                    nowNanos += isThere ? 0 : lookNanos;
                    return isThere;
                });
        polledNanos += nowNanos - startNanos;
        nowNanos = startNanos + Math.max(nanos, nowNanos - startNanos);
        return found;
    }

    private boolean awaitMicros(long micros) {
        return await(MICROSECONDS.toNanos(micros), LOOK_NANOS);
    }

    @Test
    void givesUpAfterAMillisecond() {
        assertThat(awaitMicros(900)).isTrue();
        assertThat(awaitMicros(5_000)).isFalse();
        assertThat(polledNanos).isEqualTo(MICROSECONDS.toNanos(900 + 1_000));
    }

    @Test
    void goesOnWhereWorkIsSeldomLate() {
        for (int i = 1; i <= 10_000; i++) {
            boolean late = i % 15 == 0;
            assertThat(awaitMicros(late ? 2_000 : 200)).isEqualTo(!late);
        }
    }

    @Test
    void takesLittleOfTheTimeOfAStoreWithFewWrites() {
        long startNanos = nowNanos;
        for (int i = 0; i < 2_000; i++) {
            awaitMicros(200); // for the disk
            awaitMicros(5_000); // for the next write
        }
        assertThat(polledNanos).isLessThan((nowNanos - startNanos) / 50);
    }

    @Test
    void losesLittleTimeToThreadsThatKeepTheProcessor() {
        long startNanos = nowNanos;
        for (int i = 0; i < 50_000; i++) {
            await(MICROSECONDS.toNanos(200), MILLISECONDS.toNanos(4));
        }
        assertThat(polledNanos).isLessThan((nowNanos - startNanos) / 50);
    }

    @Test
    void beginsAgainWithinASecondOnceWorkComesInTime() {
        while (polledNanos < SECONDS.toNanos(3_600)) {
            await(MICROSECONDS.toNanos(200), SECONDS.toNanos(600)); // the process is stopped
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
    void doesNotLookWhileOthersHaveAllSeats() {
        seats.acquireUninterruptibly();
        assertThat(poll.poll(() -> true)).isFalse();
        seats.release();
        assertThat(poll.poll(() -> true)).isTrue();
    }

    @Test
    void givesItsSeatBackIfALookFails() {
        BusyPoll.Look<IOException> failing =
                () -> {
                    throw new IOException("closed");
                };
        assertThatThrownBy(() -> poll.poll(failing)).hasMessage("closed");
        assertThat(seats.availablePermits()).isOne();
    }
}
