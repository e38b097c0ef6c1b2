package io.flaredb.client.internal.remote;

import static io.flaredb.client.scripted.ScriptedDeadlines.gaveUp;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.CorruptionException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.scripted.ScriptedStore.Step;
import io.flaredb.client.scripted.SilentHost;
import io.flaredb.client.scripted.SingleStoreFixture;
import io.grpc.Status;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** Reads have no side effects, so they are retried until their deadline. */
class ReadRetryTest extends SingleStoreFixture {
    @ParameterizedTest
    @EnumSource(
            value = Status.Code.class,
            names = {
                "UNAVAILABLE",
                "INTERNAL",
                "UNKNOWN",
                "ABORTED",
                "CANCELLED",
                "RESOURCE_EXHAUSTED"
            })
    void retriesReadAfterTransientFailure(Status.Code code) {
        store.raw.put(KEY, VALUE);
        store.then(new Step.Fail(code.toStatus()), new Step.Fail(code.toStatus()));

        assertThat(db.raw().get(KEY)).contains(VALUE);
        assertThat(store.calls()).isEqualTo(3);
    }

    @Test
    void retriesReadWhenConnectionFails() {
        store.raw.put(KEY, VALUE);
        store.then(new Step.ApplyAndHang());
        CompletableFuture<Optional<Bytes>> get = db.raw().async().get(KEY);
        await().until(() -> store.calls() == 1);

        storeServer.stop();
        storeServer.restart();

        assertThat(get.join()).contains(VALUE);
    }

    /**
     * Simulates a host whose process hangs and which then loses power, so the connection is never
     * closed.
     */
    @Test
    @Tag("full")
    void abandonsConnectionWhoseHandshakeNeverCompletes() throws Exception {
        store.raw.put(KEY, VALUE);
        storeServer.stop();
        try (SilentHost host = new SilentHost(storeServer.port())) {
            assertThatThrownBy(() -> shortTimeoutClient().raw().get(KEY))
                    .isInstanceOf(UnavailableException.class);
            host.stopListening();
            storeServer.restart();

            await().atMost(Duration.ofMinutes(1))
                    .ignoreExceptions()
                    .until(() -> db.raw().get(KEY).equals(Optional.of(VALUE)));
        }
    }

    @Test
    void givesUpAtTheDeadline() {
        db.raw().get(KEY); // opens the connection
        store.hangFromNowOn();

        assertThatThrownBy(() -> shortTimeoutClient().raw().get(KEY))
                .isInstanceOf(UnavailableException.class)
                .hasMessageMatching(
                        gaveUp(
                                "store 1 at " + storeServer.address() + " has not responded",
                                "3 s"));
    }

    @Test
    void doesNotRetryAfterDataLoss() {
        store.then(new Step.Fail(Status.DATA_LOSS.withDescription("checksum of block 7")));

        assertThatThrownBy(() -> db.raw().get(KEY))
                .isInstanceOf(CorruptionException.class)
                .hasMessageContaining("checksum of block 7");
        assertThat(store.calls()).isEqualTo(1);
    }
}
