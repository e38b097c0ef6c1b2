package io.flaredb.client.metrics;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowable;
import static org.awaitility.Awaitility.await;

import com.google.common.reflect.Reflection;
import io.flaredb.bytes.Bytes;
import io.flaredb.client.FlareDb;
import io.flaredb.client.scripted.ScriptedStore.Step;
import io.flaredb.client.scripted.SingleStoreFixture;
import io.grpc.Status;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

class MicrometerMetricsTest extends SingleStoreFixture {
    private final MeterRegistry registry = new SimpleMeterRegistry();

    @Test
    void countsOperationsByNameAndResult() {
        try (FlareDb measured = connectWithMetrics()) {
            measured.cas().put(KEY, 0, VALUE);
            measured.cas().put(KEY, 0, VALUE);
            measured.tso().next();
            measured.cluster().regions();
            assertThat(catchThrowable(() -> measured.raw().get(Bytes.EMPTY))).isNotNull();
            store.fromNowOn(new Step.Fail(Status.PERMISSION_DENIED));
            assertThat(catchThrowable(() -> measured.raw().put(KEY, VALUE))).isNotNull();
        }

        assertThat(registry.get("flaredb.client.operations").timers())
                .allMatch(timer -> timer.count() == 1)
                .map(timer ->
                        timer.getId().getTag("operation") + " " + timer.getId().getTag("result"))
                .containsExactlyInAnyOrder(
                        "cas_put ok",
                        "cas_put conflict",
                        "tso_next ok",
                        "admin ok",
                        "raw_get invalid_request",
                        "raw_put access_denied");
    }

    @Test
    void countsRetriesAndOperationsInFlight() {
        CompletableFuture<Void> release = new CompletableFuture<>();
        store.then(new Step.Fail(Status.UNAVAILABLE));
        store.fromNowOn(new Step.RespondAfter(release));
        try (FlareDb measured = connectWithMetrics()) {
            CompletableFuture<Void> put = measured.raw().async().put(KEY, VALUE);
            await().atMost(LONG_TIMEOUT.timeout()).until(() -> store.calls() >= 2);
            assertThat(registry.get("flaredb.client.in.flight").gauge().value()).isEqualTo(1);

            release.complete(null);
            put.join();
        }

        assertThat(registry.get("flaredb.client.in.flight").gauge().value()).isZero();
        assertThat(registry.get("flaredb.client.retries").counter().count()).isPositive();
    }

    /** The timer of an operation is registered when the operation first completes. */
    @Test
    void completesOperationIfTheRegistryRejectsItsTimer() {
        registry.counter("flaredb.client.operations", "operation", "raw_put", "result", "ok");

        try (FlareDb measured = connectWithMetrics()) {
            assertThat(measured.raw().async().put(KEY, VALUE))
                    .succeedsWithin(LONG_TIMEOUT.timeout());
        }
    }

    @Test
    void retriesOperationIfEveryMeasurementThrows() {
        ClientMetrics failing =
                Reflection.newProxy(
                        ClientMetrics.class,
                        (proxy, method, arguments) -> {
                            throw new IllegalStateException("thrown by this test");
                        });
        store.then(new Step.Fail(Status.UNAVAILABLE));

        try (FlareDb measured = connect(LONG_TIMEOUT.withMetrics(failing))) {
            assertThat(measured.raw().async().put(KEY, VALUE))
                    .succeedsWithin(LONG_TIMEOUT.timeout());
        }
    }

    private FlareDb connectWithMetrics() {
        return connect(LONG_TIMEOUT.withMetrics(new MicrometerMetrics(registry)));
    }
}
