package io.flaredb.rpc.auth;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** The union of the keys of some prefixes, as sorted and disjoint ranges. Immutable. */
final class PrefixSet {
    private final List<KeyRange> ranges = new ArrayList<>();
    private final Bytes[] starts;

    PrefixSet(Collection<Bytes> prefixes) {
        for (Bytes prefix : prefixes.stream().sorted().toList()) {
            KeyRange next = KeyRange.startingWith(prefix);
            if (!ranges.isEmpty()
                    && ranges.getLast().endExclusive().equals(prefix)
                    && !prefix.isEmpty()) {
                ranges.add(new KeyRange(ranges.removeLast().startInclusive(), next.endExclusive()));
            } else if (ranges.isEmpty() || !ranges.getLast().contains(prefix)) {
                ranges.add(next); // the ranges of two prefixes are either nested or disjoint
            }
        }
        starts = ranges.stream().map(KeyRange::startInclusive).toArray(Bytes[]::new);
    }

    boolean contains(Bytes key) {
        KeyRange range = floor(key);
        return range != null && range.contains(key);
    }

    boolean contains(KeyRange keys) {
        KeyRange range = floor(keys.startInclusive());
        if (range == null) {
            return false;
        }
        Bytes end = keys.endExclusive();
        return range.endExclusive().isEmpty()
                || (!end.isEmpty() && end.compareTo(range.endExclusive()) <= 0);
    }

    /** Returns the non-empty parts of a range that are in the set, in key order. */
    List<KeyRange> intersect(KeyRange keys) {
        return ranges.stream().map(keys::intersect).filter(part -> !part.isEmpty()).toList();
    }

    /** Returns the last range that starts at or before a key. */
    @Nullable KeyRange floor(Bytes key) {
        int index = Arrays.binarySearch(starts, key);
        int floor = index >= 0 ? index : -index - 2;
        return floor >= 0 ? ranges.get(floor) : null;
    }

    /** Returns the first range that starts after a key. */
    @Nullable KeyRange higher(Bytes key) {
        int index = Arrays.binarySearch(starts, key);
        int higher = index >= 0 ? index + 1 : -index - 1;
        return higher < starts.length ? ranges.get(higher) : null;
    }
}
