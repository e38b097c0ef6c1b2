package io.flaredb.rpc;

import static org.assertj.core.api.Assertions.assertThat;

import io.grpc.health.v1.HealthCheckRequest;
import io.grpc.health.v1.HealthCheckResponse;
import io.grpc.health.v1.HealthCheckResponse.ServingStatus;
import io.grpc.health.v1.HealthGrpc;
import io.grpc.stub.StreamObserver;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;

/** Tests how the conditions of services determine their health status. */
class HealthReporterTest {
    private final AtomicLong nanos = new AtomicLong();
    private final AtomicBoolean hasQuorum = new AtomicBoolean(true);
    private final HealthReporter reporter = new HealthReporter(nanos::get);

    @Test
    void serviceAndServerStopServingWhenTheConditionFailsForTheGracePeriod() {
        reporter.setCondition("kv", "no quorum", hasQuorum::get);
        reporter.addService("other");
        reporter.becomeReady();

        hasQuorum.set(false);
        reporter.update();
        assertThat(status("kv")).isEqualTo(ServingStatus.SERVING);

        nanos.addAndGet(HealthReporter.GRACE.toNanos());
        reporter.update();
        assertThat(status("kv")).isEqualTo(ServingStatus.NOT_SERVING);
        assertThat(status("")).isEqualTo(ServingStatus.NOT_SERVING);
        assertThat(status("other")).isEqualTo(ServingStatus.SERVING);

        hasQuorum.set(true);
        reporter.update();
        assertThat(status("")).isEqualTo(ServingStatus.SERVING);
    }

    private ServingStatus status(String service) {
        CompletableFuture<ServingStatus> status = new CompletableFuture<>();
        ((HealthGrpc.HealthImplBase) reporter.service())
                .check(
                        HealthCheckRequest.newBuilder().setService(service).build(),
                        new StreamObserver<>() {
                            @Override
                            public void onNext(HealthCheckResponse response) {
                                status.complete(response.getStatus());
                            }

                            @Override
                            public void onError(Throwable failure) {
                                status.completeExceptionally(failure);
                            }

                            @Override
                            public void onCompleted() {}
                        });
        return status.join();
    }
}
