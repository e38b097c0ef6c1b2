package io.flaredb.rpc;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class LogRateLimiterTest {
    @Test
    void tellsTheFirstTimeAndNotRightAfter() {
        LogRateLimiter seldom = new LogRateLimiter();

        assertThat(seldom.isDue()).isTrue();
        assertThat(seldom.isDue()).isFalse();
    }
}
