package io.flaredb.client.internal.retry;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

class OutageBackoffTest {
    private static final long SECOND = TimeUnit.SECONDS.toNanos(1);

    private final OutageBackoff backoff = new OutageBackoff();

    private long failEverySecond(int from, int to) {
        long delay = 0;
        for (int second = from; second <= to; second++) {
            delay = backoff.onFailure(second * SECOND);
        }
        return delay;
    }

    @Test
    void growsOnlyAfterAnOrdinaryFailoverAndUpToOneSecond() {
        assertThat(failEverySecond(0, 2)).isZero();
        assertThat(failEverySecond(3, 6)).isBetween(SECOND / 4, SECOND / 2);
        assertThat(failEverySecond(7, 100)).isBetween(SECOND / 2, SECOND);
    }

    @Test
    void startsAgainAfterASuccessOrAnIdlePeriod() {
        failEverySecond(0, 20);
        backoff.onSuccess();
        assertThat(failEverySecond(21, 22)).isZero();
        assertThat(failEverySecond(40, 41)).isZero();
    }
}
