package io.flaredb.client.internal.operation;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.InvalidRequestException;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.client.internal.spi.KvWrite;
import io.flaredb.client.internal.spi.RegionRef;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.LeaseGetRequest;
import io.flaredb.proto.kv.LeaseGetResponse;
import io.flaredb.proto.kv.LeaseStatus;
import io.flaredb.proto.kv.RegionContext;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.NavigableSet;
import java.util.Objects;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiFunction;
import java.util.function.Function;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;

class LeaseScreenTest {

    private final NavigableSet<Bytes> boundaries = new TreeSet<>(List.of(Bytes.EMPTY));
    private final List<Integer> requestSizes = new ArrayList<>();
    private final LeaseScreen screen =
            new LeaseScreen(new RegionsWithoutLeases(), Deadline.after(Duration.ofMinutes(1)));

    @Test
    void everyRegionOfTheFirstByteReadsAsManyIds() {
        List.of("ada@mike", "adele", "b").forEach(key -> boundaries.add(Bytes.utf8(key)));

        assertThat(screen.get(ids("ada@zzzz", 500), false).join())
                .hasSize(500)
                .containsOnly(LeaseStatus.getDefaultInstance());

        assertThat(requestSizes).containsExactly(500, 500, 500);
    }

    @Test
    void idsWithoutABoundaryInTheirFirstByteNeedNoDecoys() {
        boundaries.add(Bytes.utf8("ada@mike"));

        assertThat(screen.get(ids("zzzzzzzz", 500), false).join()).hasSize(500);

        assertThat(requestSizes).containsExactly(500);
    }

    @Test
    void requestThatNeedsTooManyDecoysIsRejectedWithoutARead() {
        IntStream.range(0, 10).forEach(i -> boundaries.add(Bytes.utf8("a" + i)));

        assertThat(Futures.failureOf(screen.get(ids("ada@zzzz", 10_000), false)))
                .isInstanceOf(InvalidRequestException.class);
        assertThat(requestSizes).isEmpty();
    }

    private static List<Bytes> ids(String prefix, int count) {
        return IntStream.range(0, count)
                .mapToObj(i -> Bytes.utf8(prefix + "%08d".formatted(i)))
                .toList();
    }

    private final class RegionsWithoutLeases implements KvSender {

        @Override
        public CompletableFuture<RegionRef> locate(Bytes key, Deadline deadline) {
            var range =
                    new KeyRange(
                            Objects.requireNonNull(boundaries.floor(key)),
                            Objects.requireNonNullElse(boundaries.higher(key), Bytes.EMPTY));
            return CompletableFuture.completedFuture(
                    new RegionRef.Plain(1, range, RegionContext.getDefaultInstance()));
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
            int size = ((LeaseGetRequest) request.apply(region)).getLeaseIdsCount();
            requestSizes.add(size);
            var response =
                    LeaseGetResponse.newBuilder()
                            .addAllLeases(
                                    Collections.nCopies(size, LeaseStatus.getDefaultInstance()));
            return CompletableFuture.completedFuture(result.apply(region, (R) response.build()));
        }

        @Override
        public <Q, R, T extends @Nullable Object> CompletableFuture<T> write(
                KvWrite<Q, R, T> write, Deadline deadline) {
            throw new UnsupportedOperationException();
        }
    }
}
