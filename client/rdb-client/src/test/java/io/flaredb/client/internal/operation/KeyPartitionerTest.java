package io.flaredb.client.internal.operation;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.client.internal.spi.KvWrite;
import io.flaredb.client.internal.spi.RegionRef;
import io.flaredb.net.flow.Deadline;
import io.flaredb.proto.kv.KvMethod;
import io.flaredb.proto.kv.RegionContext;
import java.time.Duration;
import java.util.Iterator;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiFunction;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;

class KeyPartitionerTest {
    /** A region recognizes the retry of a part by the lowest and highest key of that part. */
    @Test
    void groupsDoNotOverlapIfRegionsMergeBetweenLookups() {
        var regions =
                List.of(new KeyRange(Bytes.utf8("f"), Bytes.utf8("m")), KeyRange.ALL, KeyRange.ALL);

        var groups =
                KeyPartitioner.group(
                        new ChangingRegions(regions.iterator()),
                        List.of("g", "x", "a", "h", "y", "b"),
                        key -> Bytes.utf8(key),
                        Deadline.after(Duration.ofMinutes(1)));

        assertThat(groups.join())
                .containsExactly(List.of("g", "h"), List.of("x", "y"), List.of("a", "b"));
    }

    private record ChangingRegions(Iterator<KeyRange> ranges) implements KvSender {
        @Override
        public CompletableFuture<RegionRef> locate(Bytes key, Deadline deadline) {
            return CompletableFuture.completedFuture(
                    new RegionRef.Plain(1, ranges.next(), RegionContext.getDefaultInstance()));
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
            throw new UnsupportedOperationException();
        }
    }
}
