package io.flaredb.client.internal.routing;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

class StoreHealthTest {
    private static final long TIMEOUT_NANOS = TimeUnit.SECONDS.toNanos(5);

    private final StoreHealth health = new StoreHealth();

    @Test
    void responseClearsSuspicion() {
        health.markUnresponsive(1, TIMEOUT_NANOS);
        health.markUnresponsive(2, TIMEOUT_NANOS);
        health.clear(1, 7);
        // read immediately, because it expires in a second
        boolean otherStore = health.isSuspect(2, 7);

        assertThat(health.isSuspect(1, 7)).isFalse();
        assertThat(health.isSuspect(1, 8)).isFalse();
        assertThat(otherStore).isTrue();
    }

    @Test
    void missingReplicaAffectsOnlyThatRegion() {
        health.markRegionMissing(1, 7, TIMEOUT_NANOS);

        assertThat(health.isSuspect(1, 8)).isFalse();
        assertThat(health.isSuspect(2, 7)).isFalse();
    }

    @Test
    void suspicionExpires() {
        health.markFailed(1, TIMEOUT_NANOS);
        health.markUnresponsive(2, TIMEOUT_NANOS);
        health.markRegionMissing(3, 7, TIMEOUT_NANOS);

        await().until(() ->
                !health.isSuspect(1, 7) && !health.isSuspect(2, 7) && !health.isSuspect(3, 7));
    }
}
