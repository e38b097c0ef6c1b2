package io.flaredb.client.internal.retry;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class BackoffTest {
    @Test
    void doublesUpToItsBound() {
        Backoff backoff = new Backoff(100, 1_000);

        assertThat(backoff.nextDelayNanos()).isBetween(50L, 100L);
        assertThat(backoff.nextDelayNanos()).isBetween(100L, 200L);
        assertThat(backoff.nextDelayNanos()).isBetween(200L, 400L);
        assertThat(backoff.nextDelayNanos()).isBetween(400L, 800L);
        for (int i = 0; i < 100; i++) {
            assertThat(backoff.nextDelayNanos()).isBetween(500L, 1_000L);
        }
    }
}
