package io.flaredb.storage.meta;

import static org.assertj.core.api.Assertions.assertThat;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;

class DeadlineOffsetsTest {
    private final ApplyState left = region(2, "", "m", 100, offsets(Map.of("f", 7L, "x", 9L)));
    private final ApplyState right = region(2, "m", "", 40, offsets(Map.of("f", 7L, "t", -3L)));

    @Test
    void mergeAddsTheClockDifferenceToEachOffsetOfTheSource() {
        assertThat(DeadlineOffsets.ofMerge(left, right, _ -> true))
                .isEqualTo(offsets(Map.of("f", 7L, "m", -53L, "t", -63L)));
    }

    @Test
    void mergeDropsTheOffsetsOfRangesWithoutDeadlinesOnceThereAreMany() {
        Predicate<KeyRange> hasDeadlines = range -> range.contains(Bytes.utf8("n"));
        ApplyState fragmented =
                region(
                        2,
                        "",
                        "m",
                        100,
                        offsets(
                                LongStream.range(10, 30)
                                        .boxed()
                                        .collect(Collectors.toMap(i -> "f" + i, i -> i))));

        assertThat(DeadlineOffsets.ofMerge(left, right, hasDeadlines).byStartKey()).hasSize(3);
        assertThat(DeadlineOffsets.ofMerge(fragmented, right, hasDeadlines))
                .isEqualTo(offsets(Map.of("m", -53L)));
    }

    @Test
    void newestRegionOfAKeyDecidesItsOffset() {
        ApplyState newer = region(3, "g", "p", 0, DeadlineOffsets.NONE);

        assertThat(
                        DeadlineOffsets.ofStore(List.of(newer, left, right))
                                .byStartKey()
                                .headMap(Bytes.utf8("z")))
                .isEqualTo(offsets(Map.of("f", 7L, "g", 0L, "p", 7L, "t", -3L)).byStartKey());
    }

    private static DeadlineOffsets offsets(Map<String, Long> byStartKey) {
        NavigableMap<Bytes, DeadlineOffsets.Offset> sorted = new TreeMap<>();
        byStartKey.forEach((start, millis) ->
                sorted.put(Bytes.utf8(start), new DeadlineOffsets.Offset(millis, millis)));
        return new DeadlineOffsets(sorted);
    }

    private static ApplyState region(
            long version, String start, String end, long timeMillis, DeadlineOffsets offsets) {
        return new ApplyState(
                1,
                0,
                0,
                0,
                RegionVariables.NONE.with(RegionVariable.REGION_TIME, timeMillis),
                new RegionBounds(version, new KeyRange(Bytes.utf8(start), Bytes.utf8(end))),
                offsets);
    }
}
