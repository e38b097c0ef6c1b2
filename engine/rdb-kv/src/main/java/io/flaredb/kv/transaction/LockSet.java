package io.flaredb.kv.transaction;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.mutation.KeyRangeSet;
import java.util.HashMap;
import java.util.IdentityHashMap;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;

/** A collection of footprints, indexed for conflict checks. Not thread-safe. */
public final class LockSet {
    // The number of footprints that contain each key.
    private final NavigableMap<Bytes, Integer> shared = new TreeMap<>();
    private final NavigableMap<Bytes, Integer> written = new TreeMap<>();
    private final Map<Bytes, Integer> incremented = new HashMap<>(); // also counted as written
    private final IdentityHashMap<Footprint, KeyRangeSet> ranges = new IdentityHashMap<>();

    public void add(Footprint footprint) {
        count(footprint, 1);
        if (!footprint.ranges().isEmpty()) {
            KeyRangeSet union = new KeyRangeSet();
            footprint.ranges().forEach(union::add);
            ranges.put(footprint, union);
        }
    }

    /** Removes a footprint. If it has ranges, it must be the instance that was added. */
    public void remove(Footprint footprint) {
        count(footprint, -1);
        ranges.remove(footprint);
    }

    private void count(Footprint footprint, int change) {
        footprint.readKeys().forEach(key -> count(shared, key, change));
        footprint.writtenKeys().forEach(key -> count(written, key, change));
        footprint.incrementedKeys().forEach(key -> count(incremented, key, change));
    }

    private static void count(Map<Bytes, Integer> counts, Bytes key, int change) {
        if (counts.merge(key, change, Integer::sum) == 0) {
            counts.remove(key);
        }
    }

    boolean isIncremented(Bytes key) {
        return incremented.containsKey(key);
    }

    void clear() {
        shared.clear();
        written.clear();
        incremented.clear();
        ranges.clear();
    }

    public boolean conflictsWith(Footprint other) {
        for (Bytes key : other.readKeys()) {
            if (written.containsKey(key) || conflictsWithRange(key, false)) {
                return true;
            }
        }
        for (Bytes key : other.writtenKeys()) {
            int compatible =
                    other.incrementedKeys().contains(key) ? incremented.getOrDefault(key, 0) : 0;
            if (written.getOrDefault(key, 0) > compatible
                    || shared.containsKey(key)
                    || conflictsWithRange(key, true)) {
                return true;
            }
        }
        for (KeyRange range : other.ranges()) {
            if (conflicts(range, other.writesRanges())) {
                return true;
            }
        }
        return false;
    }

    private boolean conflictsWithRange(Bytes key, boolean writes) {
        return !ranges.isEmpty()
                && ranges.entrySet().stream()
                        .anyMatch(held ->
                                (writes || held.getKey().writesRanges())
                                        && held.getValue().contains(key));
    }

    private boolean conflicts(KeyRange range, boolean writes) {
        return hasKeyIn(written, range)
                || (writes && hasKeyIn(shared, range))
                || ranges.keySet().stream()
                        .filter(held -> writes || held.writesRanges())
                        .flatMap(held -> held.ranges().stream())
                        .anyMatch(held -> !held.intersect(range).isEmpty());
    }

    private static boolean hasKeyIn(NavigableMap<Bytes, Integer> keys, KeyRange range) {
        Bytes first = keys.ceilingKey(range.startInclusive());
        return first != null && range.contains(first);
    }
}
