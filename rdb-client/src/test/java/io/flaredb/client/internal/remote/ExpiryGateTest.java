package io.flaredb.client.internal.remote;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.client.CasOperation;
import io.flaredb.client.CasResult;
import io.flaredb.client.Expiry;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.scripted.SingleStoreFixture;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;

/** The scripted store ignores the expiry of a write, as a store of an older release does. */
class ExpiryGateTest extends SingleStoreFixture {
    private static final Duration TTL = Duration.ofSeconds(10);
    private static final Expiry EXPIRY = Expiry.after(TTL);

    @Test
    void sendsNoExpiryUntilTheClusterVersionSupportsIt() {
        List<Runnable> writes =
                List.of(
                        () -> db.cas().put(KEY, 0, VALUE, EXPIRY),
                        () -> db.cas().put(KEY, VALUE, EXPIRY),
                        () -> db.cas().increment(KEY, 1, EXPIRY),
                        () -> db.cas().update(KEY, current -> VALUE, EXPIRY),
                        () -> db.cas().batch(List.of(CasOperation.swap(KEY, 0, VALUE, EXPIRY))),
                        () -> db.cas().batch(List.of(CasOperation.put(KEY, VALUE))),
                        () -> db.leases().grant(TTL));
        for (Runnable write : writes) {
            assertThatThrownBy(write::run)
                    .isInstanceOf(RequestRejectedException.class)
                    .hasMessageContaining("at cluster version 2; version 3 is required");
        }
        assertThat(db.cas().get(KEY)).isEmpty();

        placement.clusterVersion = 3;
        assertThat(db.cas().put(KEY, 0, VALUE, EXPIRY)).isInstanceOf(CasResult.Swapped.class);
    }
}
