package io.flaredb.pd.tso;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class TimestampRateLimiterTest {
    private static final long PER_SECOND = TimestampLayout.firstOf(1_000);

    private final AtomicLong nanos = new AtomicLong();
    private final TimestampRateLimiter limiter = new TimestampRateLimiter(nanos::get);

    /** Returns the number of timestamps that are admitted before the first rejection. */
    private long exhaust(String user, int count) {
        long admitted = 0;
        try {
            for (; admitted < 100 * PER_SECOND; admitted += count) {
                limiter.admit(user, count);
            }
        } catch (TimestampsUnavailableException e) {
            assertThat(e).hasMessageContaining("retry later");
        }
        return admitted;
    }

    @ParameterizedTest
    @ValueSource(ints = {255, TimestampOracle.MAX_COUNT})
    void oneUserGetsASecondAheadAndThenFallsBehindTheClock(int count) {
        assertThat(exhaust("bob", count)).isBetween(PER_SECOND * 99 / 100, PER_SECOND);

        nanos.addAndGet(TimeUnit.SECONDS.toNanos(1));

        assertThat(exhaust("bob", count)).isBetween(PER_SECOND / 5, PER_SECOND / 3);
    }

    @Test
    void userAtItsLimitDoesNotAffectAnother() {
        for (int second = 0; second < 100; second++) {
            nanos.addAndGet(TimeUnit.SECONDS.toNanos(1));
            exhaust("bob", TimestampOracle.MAX_COUNT);
        }

        assertThat(exhaust("alice", TimestampOracle.MAX_COUNT)).isEqualTo(PER_SECOND);
    }
}
