package io.flaredb.client.internal.transport;

import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;

import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;

class HeadStartTest {
    private final AtomicLong clock = new AtomicLong();
    private final HeadStart headStart = new HeadStart(clock::get);

    @Test
    void isTwiceTheSlowestRecentProbe() {
        headStart.recordProbe(MILLISECONDS.toNanos(600));
        headStart.recordProbe(MILLISECONDS.toNanos(1));

        assertThat(headStart.nanos()).isEqualTo(MILLISECONDS.toNanos(1_200));
    }

    @Test
    void isLimitedAndReturnsToTheMinimumAfterAPause() {
        headStart.recordProbe(SECONDS.toNanos(600));
        assertThat(headStart.nanos()).isEqualTo(SECONDS.toNanos(3));

        clock.addAndGet(SECONDS.toNanos(60));
        assertThat(headStart.nanos()).isEqualTo(HeadStart.MIN_NANOS);
    }
}
