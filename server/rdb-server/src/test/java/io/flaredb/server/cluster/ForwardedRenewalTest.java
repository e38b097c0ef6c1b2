package io.flaredb.server.cluster;

import static com.google.protobuf.ByteString.copyFromUtf8;
import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.RequestRejectedException;
import io.flaredb.client.internal.operation.LeaseRequests;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.client.internal.spi.KvWrite;
import io.flaredb.client.internal.spi.RegionRef;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Timer;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.LeaseKeepAliveRequest;
import io.flaredb.proto.kv.LeaseKeepAliveResponse;
import io.flaredb.proto.kv.RegionContext;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiFunction;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;

class ForwardedRenewalTest {
    @Test
    void regionThatRejectsWritesDoesNotFailTheRenewalsOfAnother() {
        var request =
                LeaseKeepAliveRequest.newBuilder()
                        .setAllowPartial(true)
                        .addLeaseIds(copyFromUtf8("a".repeat(16)))
                        .addLeaseIds(copyFromUtf8("z".repeat(16)));
        try (Timer timer = new Timer("test")) {
            Deadline deadline = Deadline.after(Duration.ofMinutes(1));
            var leases = new LeaseRequests(new TwoRegions(), deadline);
            var response =
                    new ForwardedRenewal(request.build())
                            .send(leases::keepAlive, deadline, timer)
                            .join();

            assertThat(response.getPendingList()).containsExactly(1);
        }
    }

    private static final class TwoRegions implements KvSender {
        private static final Bytes SPLIT = Bytes.utf8("m");

        @Override
        public CompletableFuture<RegionRef> locate(Bytes key, Deadline deadline) {
            boolean left = key.compareTo(SPLIT) < 0;
            return CompletableFuture.completedFuture(
                    new RegionRef.Plain(
                            left ? 1 : 2,
                            left
                                    ? new KeyRange(Bytes.EMPTY, SPLIT)
                                    : new KeyRange(SPLIT, Bytes.EMPTY),
                            RegionContext.getDefaultInstance()));
        }

        @Override
        @SuppressWarnings("unchecked")
        public <Q, R, T> CompletableFuture<T> read(
                KvMethod<Q, R> method,
                Bytes key,
                Function<RegionRef, Q> request,
                BiFunction<RegionRef, R, T> result,
                Deadline deadline) {
            RegionRef region = locate(key, deadline).join();
            return region.regionId() == 1
                    ? CompletableFuture.completedFuture(
                            result.apply(
                                    region,
                                    (R)
                                            LeaseKeepAliveResponse.newBuilder()
                                                    .addTtlMs(10_000)
                                                    .build()))
                    : CompletableFuture.failedFuture(
                            new RequestRejectedException("store 2 rejects writes", null));
        }

        @Override
        public <Q, R, T extends @Nullable Object> CompletableFuture<T> write(
                KvWrite<Q, R, T> write, Deadline deadline) {
            throw new UnsupportedOperationException();
        }
    }
}
