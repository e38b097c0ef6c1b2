package io.flaredb.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.client.metrics.ClientMetrics;
import io.grpc.InsecureChannelCredentials;
import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.concurrent.ForkJoinPool;
import org.junit.jupiter.api.Test;

class FlareDbOptionsTest {
    private final FlareDbOptions defaults = FlareDbOptions.defaults();

    @Test
    void hasDefaults() {
        assertThat(defaults.credentials()).isInstanceOf(InsecureChannelCredentials.class);
        assertThat(defaults.timeout()).hasSeconds(5);
        assertThat(defaults.maxInFlight()).isEqualTo(65_536);
        assertThat(defaults.executor()).isSameAs(ForkJoinPool.commonPool());
        assertThat(defaults.token()).isNull();
        assertThat(defaults.metrics()).isSameAs(ClientMetrics.NONE);
        assertThat(defaults.endpointsOnly()).isFalse();
    }

    @Test
    void withMethodsChangeOnlyOneSetting() {
        FlareDbOptions changed =
                defaults.withEndpointsOnly(true).withTimeout(Duration.ofSeconds(1));

        assertThat(changed.timeout()).hasSeconds(1);
        assertThat(changed.endpointsOnly()).isTrue();
        assertThat(defaults.endpointsOnly()).isFalse();
        assertThat(defaults.withMaxInFlight(3).maxInFlight()).isEqualTo(3);
        assertThat(defaults.withExecutor(Runnable::run).timeout()).isEqualTo(defaults.timeout());
    }

    @Test
    void rejectsValuesOutOfRange() {
        assertThatThrownBy(() -> defaults.withTimeout(Duration.ZERO))
                .isInstanceOf(InvalidRequestException.class)
                .hasMessage("timeout is PT0S; it must be between 1 ms and 1 day");
        assertThatThrownBy(() -> defaults.withTimeout(ChronoUnit.FOREVER.getDuration()))
                .isInstanceOf(InvalidRequestException.class)
                .hasMessageEndingWith("; it must be between 1 ms and 1 day");
        assertThatThrownBy(() -> defaults.withMaxInFlight(0))
                .isInstanceOf(InvalidRequestException.class)
                .hasMessage("max-in-flight is 0; it must be between 1 and 1048576");
    }

    @Test
    @SuppressWarnings("NullAway")
    void rejectsNullExecutor() {
        assertThatThrownBy(() -> defaults.withExecutor(null))
                .isInstanceOf(NullPointerException.class)
                .hasMessage("executor");
    }
}
