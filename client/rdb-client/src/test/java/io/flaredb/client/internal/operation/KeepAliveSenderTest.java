package io.flaredb.client.internal.operation;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.AccessDeniedException;
import io.flaredb.client.AccessDeniedException.Reason;
import io.flaredb.client.FlareDbOptions;
import io.flaredb.client.internal.keepalive.LeaseTransport;
import io.flaredb.client.internal.spi.ExpiryMapper;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.client.internal.spi.KvWrite;
import io.flaredb.client.internal.spi.RegionRef;
import io.flaredb.client.lease.LeaseId;
import io.flaredb.net.flow.Deadline;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.LeaseKeepAliveRequest;
import io.flaredb.proto.kv.LeaseKeepAliveResponse;
import io.flaredb.proto.kv.RegionContext;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiFunction;
import java.util.function.Function;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;

class KeepAliveSenderTest {
    private static final List<LeaseId> LEASES =
            IntStream.range(0, 100).mapToObj(i -> LeaseId.parse("%032x".formatted(i))).toList();
    private static final LeaseId DENIED = LEASES.get(37);

    private final List<LeaseId> renewed = new ArrayList<>();
    private final List<LeaseId> failed = new ArrayList<>();
    private int requests;

    @Test
    void deniedLeaseDoesNotPreventTheRenewalOfTheOthers() {
        renewAll(Reason.PERMISSION_DENIED);

        assertThat(failed).containsExactly(DENIED);
        assertThat(renewed).hasSize(99).doesNotHaveDuplicates().doesNotContain(DENIED);
        assertThat(requests).isLessThanOrEqualTo(15);
    }

    @Test
    void invalidCredentialsFailAllLeasesWithOneRequest() {
        renewAll(Reason.UNAUTHENTICATED);

        assertThat(failed).isEqualTo(LEASES);
        assertThat(requests).isOne();
    }

    private void renewAll(Reason denial) {
        new KeepAliveSender(
                        new DenyingRegion(denial),
                        FlareDbOptions.defaults(),
                        FlareDbOptions.defaults()::timeout)
                .renew(
                        LEASES,
                        Duration.ofMinutes(1),
                        new LeaseTransport.RenewalListener() {
                            @Override
                            public void onResponse(LeaseId id, boolean live) {
                                if (live) {
                                    renewed.add(id);
                                }
                            }

                            @Override
                            public void onFailure(LeaseId id) {
                                failed.add(id);
                            }
                        });
    }

    private record FixedRegion(long regionId, KeyRange range, RegionContext context)
            implements RegionRef {}

    /** Responds immediately, and rejects every request that contains the denied lease. */
    private final class DenyingRegion implements KvSender {
        private final RegionRef region =
                new FixedRegion(1, KeyRange.ALL, RegionContext.getDefaultInstance());
        private final Reason denial;

        DenyingRegion(Reason denial) {
            this.denial = denial;
        }

        @Override
        public CompletableFuture<RegionRef> locate(Bytes key, Deadline deadline) {
            return CompletableFuture.completedFuture(region);
        }

        @Override
        @SuppressWarnings("unchecked") // the sender sends only LeaseKeepAlive
        public <Q, R, T> CompletableFuture<T> read(
                KvMethod<Q, R> method,
                Bytes key,
                Function<RegionRef, Q> request,
                BiFunction<RegionRef, R, T> result,
                Deadline deadline) {
            requests++;
            LeaseKeepAliveResponse.Builder response = LeaseKeepAliveResponse.newBuilder();
            for (ByteString id :
                    ((LeaseKeepAliveRequest) request.apply(region)).getLeaseIdsList()) {
                if (ExpiryMapper.toLeaseId(id).equals(DENIED)) {
                    return CompletableFuture.failedFuture(
                            new AccessDeniedException(denial, "denied", null));
                }
                response.addTtlMs(10_000);
            }
            return CompletableFuture.completedFuture(result.apply(region, (R) response.build()));
        }

        @Override
        public <Q, R, T extends @Nullable Object> CompletableFuture<T> write(
                KvWrite<Q, R, T> write, Deadline deadline) {
            throw new AssertionError("unexpected write");
        }
    }
}
