package io.flaredb.pd.activity;

import io.flaredb.proto.pd.RangeTraffic;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.Iterator;
import java.util.List;
import java.util.NavigableSet;
import java.util.TreeSet;
import java.util.stream.IntStream;

/** Limits the number and size of a sample's key ranges by merging neighbours. */
final class RangeMerger {
    private static final int MAX_RANGES = 64;
    private static final int MIN_RANGES = 8;
    private static final int MAX_KEY_BYTES_PER_SAMPLE = 64 * 1024;

    private RangeMerger() {}

    /**
     * Merges ranges that are in key order. Half of the remaining boundaries are evenly spaced, and
     * the others enclose the busiest ranges.
     */
    static List<RangeTraffic> merge(List<RangeTraffic> ranges) {
        int limit = limitFor(ranges);
        if (ranges.size() <= limit) {
            return ranges;
        }
        NavigableSet<Integer> bounds = new TreeSet<>();
        int evenParts = limit / 2;
        for (int i = 0; i <= evenParts; i++) {
            bounds.add(i * ranges.size() / evenParts);
        }
        Iterator<Integer> busiest =
                IntStream.range(0, ranges.size())
                        .boxed()
                        .sorted(Comparator.comparingDouble(i -> -load(ranges.get(i))))
                        .iterator();
        while (bounds.size() < limit) { // n ranges have n + 1 bounds
            int index = busiest.next();
            bounds.add(index);
            bounds.add(index + 1);
        }
        List<RangeTraffic> merged = new ArrayList<>();
        int start = 0;
        for (int end : bounds.tailSet(0, false)) {
            merged.add(ranges.subList(start, end).stream().reduce(RangeMerger::join).orElseThrow());
            start = end;
        }
        return merged;
    }

    private static int limitFor(List<RangeTraffic> ranges) {
        int longestKey = 1;
        for (RangeTraffic range : ranges) {
            longestKey =
                    Math.max(
                            longestKey,
                            Math.max(range.getStartKey().size(), range.getEndKey().size()));
        }
        return Math.clamp(MAX_KEY_BYTES_PER_SAMPLE / (2 * longestKey), MIN_RANGES, MAX_RANGES);
    }

    private static double load(RangeTraffic range) {
        return range.getRates().getReadsPerSecond() + range.getRates().getWritesPerSecond();
    }

    private static RangeTraffic join(RangeTraffic left, RangeTraffic right) {
        return left.toBuilder()
                .setEndKey(right.getEndKey())
                .setRates(TrafficWindow.sum(left.getRates(), right.getRates()))
                .build();
    }
}
