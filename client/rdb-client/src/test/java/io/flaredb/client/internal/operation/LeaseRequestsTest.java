package io.flaredb.client.internal.operation;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.client.OutcomeUnknownException;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.client.internal.spi.KvWrite;
import io.flaredb.client.internal.spi.RegionRef;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.KvMethod;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiFunction;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;

class LeaseRequestsTest {

    @Test
    void resolvingARevocationGetsMoreTimeThanItsTinyTimeout() {
        var regions = new UnavailableKeys();
        var revoked =
                new LeaseRequests(regions, Deadline.after(Duration.ofMillis(2)))
                        .revoke(Bytes.wrap(new byte[16]));

        var unknown = (OutcomeUnknownException) Futures.failureOf(revoked);
        assertThat(unknown.resolveAsync(Runnable::run)).isCompletedExceptionally();

        assertThat(regions.timeouts).containsExactly(Duration.ofMillis(2), Duration.ofSeconds(1));
    }

    /** Ends every lease, and then finds no region for its keys. */
    private static final class UnavailableKeys implements KvSender {

        private final List<Duration> timeouts = new ArrayList<>();

        @Override
        public CompletableFuture<RegionRef> locate(Bytes key, Deadline deadline) {
            timeouts.add(Duration.ofNanos(deadline.timeoutNanos()));
            return CompletableFuture.failedFuture(new UnavailableException("no route"));
        }

        @Override
        public <Q, R, T> CompletableFuture<T> read(
                KvMethod<Q, R> method,
                Bytes key,
                Function<RegionRef, Q> request,
                BiFunction<RegionRef, R, T> result,
                Deadline deadline) {
            throw new UnsupportedOperationException();
        }

        @Override
        public <Q, R, T extends @Nullable Object> CompletableFuture<T> write(
                KvWrite<Q, R, T> write, Deadline deadline) {
            return CompletableFuture.completedFuture(
                    write.result().apply(write.method().emptyResponse()));
        }
    }
}
