package io.flaredb.client.internal.operation;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.internal.retry.RetryLoop;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.client.internal.spi.KvWrite;
import io.flaredb.client.internal.spi.RegionRef;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Timer;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RegionContext;
import java.io.InputStream;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.RejectedExecutionException;
import java.util.function.BiFunction;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;

class AsyncCasClientTest {
    private static final FlareDbOptions OPTIONS = FlareDbOptions.defaults();

    @Test
    void updateFailsAsUnavailableWhenExecutorRejectsFunction() {
        try (Timer timer = new Timer("test-timer")) {
            AsyncCasClient client =
                    new AsyncCasClient(
                            new EmptyStore(),
                            new EmptyStore(),
                            OperationRunner.direct(OPTIONS, new OperationRunner.Lifecycle(OPTIONS)),
                            new RetryLoop(timer),
                            new PerKeyUpdateQueue(timer),
                            task -> {
                                throw new RejectedExecutionException("the pool is full");
                            });

            assertThatThrownBy(client.update(Bytes.utf8("k"), value -> Bytes.utf8("v"))::join)
                    .cause()
                    .isInstanceOf(UnavailableException.class)
                    .hasMessage(
                            "the update was abandoned: the client's executor rejected its function");
        }
    }

    private record FixedRegion(long regionId, KeyRange range, RegionContext context)
            implements RegionRef {}

    /** Responds to every read with "not found" and expects no other request. */
    private static final class EmptyStore implements KvSender {
        @Override
        public CompletableFuture<RegionRef> locate(Bytes key, Deadline deadline) {
            throw new AssertionError("unexpected lookup");
        }

        @Override
        public <Q, R, T> CompletableFuture<T> read(
                KvMethod<Q, R> method,
                Bytes key,
                Function<RegionRef, Q> request,
                BiFunction<RegionRef, R, T> result,
                Deadline deadline) {
            RegionRef region = new FixedRegion(1, KeyRange.ALL, RegionContext.getDefaultInstance());
            R notFound = method.descriptor().parseResponse(InputStream.nullInputStream());
            return CompletableFuture.completedFuture(result.apply(region, notFound));
        }

        @Override
        public <Q, R, T extends @Nullable Object> CompletableFuture<T> write(
                KvWrite<Q, R, T> write, Deadline deadline) {
            throw new AssertionError("unexpected write");
        }
    }
}
