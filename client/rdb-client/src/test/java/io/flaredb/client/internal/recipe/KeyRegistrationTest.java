package io.flaredb.client.internal.recipe;

import static io.flaredb.client.scripted.SingleStoreFixture.KEY;
import static io.flaredb.client.scripted.SingleStoreFixture.LONG_TIMEOUT;
import static io.flaredb.client.scripted.SingleStoreFixture.VALUE;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.reflect.Reflection;
import com.google.protobuf.ByteString;
import io.flaredb.client.AsyncCasKv;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.internal.keepalive.LeaseRenewer;
import io.flaredb.client.internal.keepalive.LeaseTransport;
import io.flaredb.client.internal.operation.AsyncLeaseClient;
import io.flaredb.client.internal.operation.OperationRunner;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.client.internal.spi.KvWrite;
import io.flaredb.client.metrics.ClientMetrics;
import io.flaredb.client.watch.AsyncWatches;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Timer;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.LeaseGrantResponse;
import java.lang.reflect.InvocationHandler;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.Test;

class KeyRegistrationTest {
    private final List<KvMethod<?, ?>> writes = new CopyOnWriteArrayList<>();

    /** Grants a lease, and responds to no other write. */
    private final KvSender store =
            Reflection.newProxy(
                    KvSender.class,
                    (proxy, method, arguments) -> {
                        if (method.isDefault()) {
                            return InvocationHandler.invokeDefault(proxy, method, arguments);
                        }
                        KvMethod<?, ?> write = ((KvWrite<?, ?, ?>) arguments[0]).method();
                        writes.add(write);
                        return write == KvMethod.LEASE_GRANT
                                ? CompletableFuture.completedFuture(
                                        LeaseGrantResponse.newBuilder()
                                                .setLeaseId(ByteString.copyFrom(new byte[16]))
                                                .build())
                                : new CompletableFuture<>();
                    });

    @Test
    void failsAtOneDeadlineForAllRequestsAndRevokesItsLease() {
        try (Timer timer = new Timer("test-timer");
                LeaseRenewer renewer =
                        new LeaseRenewer(
                                silent(LeaseTransport.class),
                                timer::after,
                                System::nanoTime,
                                Runnable::run,
                                Runnable::run,
                                ClientMetrics.NONE)) {
            OperationRunner runner =
                    OperationRunner.direct(
                            LONG_TIMEOUT, new OperationRunner.Lifecycle(LONG_TIMEOUT));
            var client =
                    new KeyRegistration.Client(
                            silent(AsyncCasKv.class),
                            new AsyncLeaseClient(store, runner, renewer),
                            silent(AsyncWatches.class),
                            new PendingReleases(),
                            timer,
                            Runnable::run);

            var started =
                    new KeyRegistration(
                                    client,
                                    KEY,
                                    VALUE,
                                    Duration.ofDays(1),
                                    Deadline.after(Duration.ofMillis(1)))
                            .start();

            assertThat(started)
                    .failsWithin(LONG_TIMEOUT.timeout())
                    .withThrowableThat()
                    .withCauseInstanceOf(UnavailableException.class);
            assertThat(writes).containsExactly(KvMethod.LEASE_GRANT, KvMethod.LEASE_REVOKE);
        }
    }

    private static <T> T silent(Class<T> type) {
        return Reflection.newProxy(type, (proxy, method, arguments) -> new CompletableFuture<>());
    }
}
