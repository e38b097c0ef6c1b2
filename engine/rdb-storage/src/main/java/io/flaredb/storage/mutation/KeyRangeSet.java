package io.flaredb.storage.mutation;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.bytes.SizeLimits;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.NavigableMap;
import java.util.TreeMap;

/**
 * A union of key ranges, stored as disjoint ranges for logarithmic lookup. Leases store the results
 * of {@link #add} and {@link #widen}, so changing those needs a new format. Not thread-safe.
 */
public final class KeyRangeSet {
    private static final Bytes AFTER_ALL_KEYS = afterAllKeys();

    private final NavigableMap<Bytes, Bytes> endByStart = new TreeMap<>();

    private static Bytes afterAllKeys() {
        byte[] key = new byte[SizeLimits.MAX_KEY_BYTES + 1];
        Arrays.fill(key, (byte) 0xff);
        return Bytes.wrap(key);
    }

    /** Returns the range's exclusive end. For an unbounded range it is above every valid key. */
    public static Bytes endOf(KeyRange range) {
        return range.endExclusive().isEmpty() ? AFTER_ALL_KEYS : range.endExclusive();
    }

    /** Adds a range, merging it with the ranges that it overlaps or touches. */
    public void add(KeyRange range) {
        Bytes start = range.startInclusive();
        Bytes end = endOf(range);
        if (start.compareTo(end) >= 0) {
            return;
        }
        var previous = endByStart.floorEntry(start);
        if (previous != null && previous.getValue().compareTo(start) >= 0) {
            start = previous.getKey();
        }
        NavigableMap<Bytes, Bytes> merged = endByStart.subMap(start, true, end, true);
        var last = merged.lastEntry();
        if (last != null && last.getValue().compareTo(end) > 0) {
            end = last.getValue();
        }
        merged.clear();
        endByStart.put(start, end);
    }

    public boolean contains(Bytes key) {
        var candidate = endByStart.floorEntry(key);
        return candidate != null && key.compareTo(candidate.getValue()) < 0;
    }

    /** Returns whether this set contains any key of a range that is not empty. */
    public boolean overlaps(KeyRange range) {
        var last = endByStart.lowerEntry(endOf(range));
        return last != null && last.getValue().compareTo(range.startInclusive()) > 0;
    }

    /** Returns the parts of a range that are outside this set, in ascending order. */
    public List<KeyRange> gapsIn(KeyRange range) {
        List<KeyRange> gaps = new ArrayList<>();
        Bytes start = range.startInclusive();
        Bytes end = endOf(range);
        for (var covered : endByStart.headMap(end).entrySet()) {
            if (covered.getKey().compareTo(start) > 0) {
                gaps.add(new KeyRange(start, covered.getKey()));
            }
            if (covered.getValue().compareTo(start) > 0) {
                start = covered.getValue();
            }
        }
        if (start.compareTo(end) < 0) {
            gaps.add(new KeyRange(start, end));
        }
        return gaps;
    }

    /** Returns the disjoint ranges in ascending order. */
    public List<KeyRange> ranges() {
        return endByStart.entrySet().stream()
                .map(entry -> new KeyRange(entry.getKey(), entry.getValue()))
                .toList();
    }

    /** Returns a range that contains the given one, and whose bounds have at most a size. */
    public static KeyRange widen(KeyRange range, int maxKeyBytes) {
        Bytes end = range.endExclusive();
        return new KeyRange(
                truncate(range.startInclusive(), maxKeyBytes),
                end.size() <= maxKeyBytes
                        ? end
                        : KeyRange.startingWith(truncate(end, maxKeyBytes)).endExclusive());
    }

    private static Bytes truncate(Bytes key, int maxBytes) {
        return key.size() <= maxBytes
                ? key
                : Bytes.wrap(Arrays.copyOf(key.unsafeArray(), maxBytes));
    }
}
