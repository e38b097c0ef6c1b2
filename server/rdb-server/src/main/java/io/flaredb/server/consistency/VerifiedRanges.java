package io.flaredb.server.consistency;

import com.google.common.collect.Range;
import com.google.common.collect.RangeMap;
import com.google.common.collect.RangeSet;
import com.google.common.collect.TreeRangeMap;
import com.google.common.collect.TreeRangeSet;
import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;

/**
 * Records when a majority last confirmed this store's data. It is keyed by range and not by region,
 * so that a split or merge neither skips a check nor causes one. Not thread-safe.
 */
final class VerifiedRanges {
    private final RangeMap<Bytes, Long> verifiedNanos = TreeRangeMap.create();
    private final RangeSet<Bytes> verified = TreeRangeSet.create();

    void add(KeyRange keys, long nowNanos) {
        verifiedNanos.put(rangeOf(keys), nowNanos);
        verified.add(rangeOf(keys));
    }

    void remove(KeyRange keys) {
        verified.remove(rangeOf(keys));
    }

    /** Removes the ranges that were last verified before a time. */
    void expire(long cutoffNanos) {
        var entries = verifiedNanos.asMapOfRanges().entrySet().iterator();
        while (entries.hasNext()) {
            var entry = entries.next();
            if (entry.getValue() - cutoffNanos <= 0) {
                verified.remove(entry.getKey());
                entries.remove();
            }
        }
    }

    boolean covers(KeyRange keys) {
        return verified.encloses(rangeOf(keys));
    }

    private static Range<Bytes> rangeOf(KeyRange keys) {
        return keys.endExclusive().isEmpty()
                ? Range.atLeast(keys.startInclusive())
                : Range.closedOpen(keys.startInclusive(), keys.endExclusive());
    }
}
