package io.flaredb.rpc.logging;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class LogRateLimiterTest {
    @Test
    void allowsFirstMessageAndSuppressesNext() {
        LogRateLimiter limiter = new LogRateLimiter();

        assertThat(limiter.isDue()).isTrue();
        assertThat(limiter.isDue()).isFalse();
    }
}
