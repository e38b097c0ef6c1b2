package io.flaredb.client.internal.routing;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

class StoreHealthTest {
    private static final long TIMEOUT_NANOS = TimeUnit.SECONDS.toNanos(5);

    private long nanos;
    private final StoreHealth health = new StoreHealth(() -> nanos);

    @Test
    void responseClearsSuspicion() {
        health.markUnresponsive(1, TIMEOUT_NANOS);
        health.markUnresponsive(2, TIMEOUT_NANOS);
        health.clear(1, 7);

        assertThat(health.isSuspect(1, 7)).isFalse();
        assertThat(health.isSuspect(1, 8)).isFalse();
        assertThat(health.isSuspect(2, 7)).isTrue();
    }

    @Test
    void missingReplicaAffectsOnlyThatRegion() {
        health.markRegionMissing(1, 7, TIMEOUT_NANOS);

        assertThat(health.isSuspect(1, 7)).isTrue();
        assertThat(health.isSuspect(1, 8)).isFalse();
        assertThat(health.isSuspect(2, 7)).isFalse();
    }

    @Test
    void suspicionExpires() {
        health.markFailed(1, TIMEOUT_NANOS);
        health.markUnresponsive(2, TIMEOUT_NANOS);
        health.markRegionMissing(3, 7, TIMEOUT_NANOS);

        nanos += TimeUnit.SECONDS.toNanos(1);

        assertThat(health.isSuspect(1, 7)).isFalse();
        assertThat(health.isSuspect(2, 7)).isFalse();
        assertThat(health.isSuspect(3, 7)).isFalse();
    }
}
