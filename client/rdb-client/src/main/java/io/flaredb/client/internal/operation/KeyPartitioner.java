package io.flaredb.client.internal.operation;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.client.internal.spi.KvSender;
import io.flaredb.client.internal.spi.RegionRef;
import io.flaredb.net.flow.Deadline;
import io.flaredb.net.flow.Futures;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.function.BinaryOperator;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Splits keys and ranges at region boundaries. The boundaries come from a cache and may be
 * outdated, so callers check each part again when they build its request.
 *
 * <p>Lookups that complete immediately are handled in a loop. Recursion would overflow the stack
 * when there are thousands of regions.
 */
public final class KeyPartitioner {
    private KeyPartitioner() {}

    /** Groups items by the region of their key, preserving their order within each group. */
    public static <T> CompletableFuture<List<List<T>>> group(
            KvSender kv, List<T> items, Function<T, Bytes> keyOf, Deadline deadline) {
        return new Grouping<>(kv, items, keyOf, deadline).run();
    }

    /** Splits a range into one non-empty part per region, in key order. */
    static CompletableFuture<List<KeyRange>> split(KvSender kv, KeyRange range, Deadline deadline) {
        return walk(kv, range, KeyRange::intersect, new ArrayList<>(), deadline);
    }

    /** Returns the whole ranges of the regions that overlap a range, in key order. */
    public static CompletableFuture<List<KeyRange>> regions(
            KvSender kv, KeyRange range, Deadline deadline) {
        return walk(kv, range, (_, region) -> region, new ArrayList<>(), deadline);
    }

    /** Collects one result per region, given the rest of the range and the region's range. */
    private static CompletableFuture<List<KeyRange>> walk(
            KvSender kv,
            @Nullable KeyRange range,
            BinaryOperator<KeyRange> result,
            List<KeyRange> results,
            Deadline deadline) {
        KeyRange remaining = range;
        while (remaining != null && !remaining.isEmpty()) {
            KeyRange current = remaining;
            Function<RegionRef, @Nullable KeyRange> collect =
                    region -> {
                        results.add(result.apply(current, region.range()));
                        return after(current, current.intersect(region.range()));
                    };
            CompletableFuture<RegionRef> lookup = kv.locate(current.startInclusive(), deadline);
            if (!Futures.hasSucceeded(lookup)) {
                return lookup.thenCompose(
                        region -> walk(kv, collect.apply(region), result, results, deadline));
            }
            remaining = collect.apply(lookup.join());
        }
        return CompletableFuture.completedFuture(results);
    }

    /** Returns the rest of a range after its first part, or null if there is none. */
    public static @Nullable KeyRange after(KeyRange range, KeyRange firstPart) {
        return firstPart.endExclusive().equals(range.endExclusive())
                ? null
                : new KeyRange(firstPart.endExclusive(), range.endExclusive());
    }

    /** Returns the rest of a range before its last part, or null if there is none. */
    static @Nullable KeyRange before(KeyRange range, KeyRange lastPart) {
        return lastPart.startInclusive().equals(range.startInclusive())
                ? null
                : new KeyRange(range.startInclusive(), lastPart.startInclusive());
    }

    /** The state of one {@link #group} call. Its steps run sequentially, so it needs no lock. */
    private static final class Grouping<T> {
        private record Group<T>(KeyRange range, List<T> items) {}

        private final KvSender kv;
        private final List<T> items;
        private final Function<T, Bytes> keyOf;
        private final Deadline deadline;
        private final NavigableMap<Bytes, Group<T>> byStartKey = new TreeMap<>();
        private final List<List<T>> groups = new ArrayList<>();
        private int next;

        Grouping(KvSender kv, List<T> items, Function<T, Bytes> keyOf, Deadline deadline) {
            this.kv = kv;
            this.items = items;
            this.keyOf = keyOf;
            this.deadline = deadline;
        }

        CompletableFuture<List<List<T>>> run() {
            while (next < items.size()) {
                Bytes key = keyOf.apply(items.get(next));
                Map.Entry<Bytes, Group<T>> floor = byStartKey.floorEntry(key);
                if (floor != null && floor.getValue().range().contains(key)) {
                    floor.getValue().items().add(items.get(next++));
                    continue;
                }
                CompletableFuture<RegionRef> lookup = kv.locate(key, deadline);
                if (!Futures.hasSucceeded(lookup)) {
                    return lookup.thenCompose(region -> {
                        startGroup(region);
                        return run();
                    });
                }
                startGroup(lookup.join());
            }
            return CompletableFuture.completedFuture(groups);
        }

        private void startGroup(RegionRef region) {
            // Groups must not overlap, even if regions have merged since an earlier lookup.
            Bytes key = keyOf.apply(items.get(next));
            var below = byStartKey.floorEntry(key);
            KeyRange gap =
                    new KeyRange(
                            below == null ? Bytes.EMPTY : below.getValue().range().endExclusive(),
                            Objects.requireNonNullElse(byStartKey.higherKey(key), Bytes.EMPTY));
            Group<T> group = new Group<>(region.range().intersect(gap), new ArrayList<>());
            group.items().add(items.get(next++));
            byStartKey.put(group.range().startInclusive(), group);
            groups.add(group.items());
        }
    }
}
