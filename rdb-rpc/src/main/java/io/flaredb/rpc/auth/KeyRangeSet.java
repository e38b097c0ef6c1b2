package io.flaredb.rpc.auth;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** The union of the keys of some prefixes, as sorted and disjoint ranges. Immutable. */
final class KeyRangeSet {
    private final List<KeyRange> ranges = new ArrayList<>();
    private final Bytes[] starts;

    KeyRangeSet(Collection<Bytes> prefixes) {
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
        return rangeOf(key) != null;
    }

    /** Returns whether the set has the range's start key and all of the range's keys. */
    boolean contains(KeyRange keys) {
        KeyRange range = rangeOf(keys.startInclusive());
        if (range == null) {
            return false;
        }
        Bytes end = keys.endExclusive();
        return range.endExclusive().isEmpty()
                || (!end.isEmpty() && end.compareTo(range.endExclusive()) <= 0);
    }

    private @Nullable KeyRange rangeOf(Bytes key) {
        int index = Arrays.binarySearch(starts, key);
        int floor = index >= 0 ? index : -index - 2;
        return floor >= 0 && ranges.get(floor).contains(key) ? ranges.get(floor) : null;
    }
}
