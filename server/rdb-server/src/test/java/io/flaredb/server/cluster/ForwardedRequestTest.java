package io.flaredb.server.cluster;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.AccessDeniedException;
import io.flaredb.client.AccessDeniedException.Reason;
import io.flaredb.client.UnavailableException;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.client.internal.spi.KvWrite;
import io.flaredb.client.internal.spi.RegionRef;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Timer;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RegionContext;
import io.flaredb.proto.kv.ResolveWriteRequest;
import io.flaredb.server.cluster.ClusterClient.PageLimit;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiFunction;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;

/** Tests the failure of a forwarded ResolveWrite whose last attempt is denied. */
class ForwardedRequestTest {
    @Test
    void denialOfTheOnlyAttemptIsDefinite() {
        assertThatThrownBy(() -> resolve(1, Reason.PERMISSION_DENIED))
                .hasCauseInstanceOf(AccessDeniedException.class);
    }

    @Test
    void denialAfterAnEarlierAttemptIsNotDefinite() {
        assertThatThrownBy(() -> resolve(2, Reason.PERMISSION_DENIED))
                .hasCauseInstanceOf(UnavailableException.class);
        assertThatThrownBy(() -> resolve(1, Reason.TLS_HANDSHAKE))
                .hasCauseInstanceOf(UnavailableException.class);
    }

    private static void resolve(int attempts, Reason reason) {
        Deadline deadline = Deadline.after(Duration.ofMinutes(1));
        var page =
                new PageLimit() {
                    @Override
                    public boolean fits(long sizeBytes) {
                        return true;
                    }

                    @Override
                    public boolean tryContinue(long heldBytes) {
                        return true;
                    }
                };
        try (Timer timer = new Timer("test")) {
            new ForwardedRequest(new DenyingSender(attempts, reason), deadline, page, timer)
                    .start(KvMethod.RESOLVE_WRITE, ResolveWriteRequest.getDefaultInstance())
                    .join();
        }
    }

    private record DenyingSender(int attempts, Reason reason) implements KvSender {
        @Override
        public CompletableFuture<RegionRef> locate(Bytes key, Deadline deadline) {
            return CompletableFuture.completedFuture(
                    new RegionRef.Plain(1, KeyRange.ALL, RegionContext.getDefaultInstance()));
        }

        @Override
        public <Q, R, T> CompletableFuture<T> read(
                KvMethod<Q, R> method,
                Bytes key,
                Function<RegionRef, Q> request,
                BiFunction<RegionRef, R, T> result,
                Deadline deadline) {
            for (int i = 0; i < attempts; i++) {
                var _ = request.apply(locate(key, deadline).join());
            }
            return CompletableFuture.failedFuture(
                    new AccessDeniedException(reason, "denied", null));
        }

        @Override
        public <Q, R, T extends @Nullable Object> CompletableFuture<T> write(
                KvWrite<Q, R, T> write, Deadline deadline) {
            throw new UnsupportedOperationException();
        }
    }
}
