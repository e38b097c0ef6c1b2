package io.flaredb.storage.buffer;

import io.flaredb.bytes.Bytes;
import io.flaredb.bytes.KeyRange;
import io.flaredb.storage.ColumnFamily;
import io.flaredb.storage.mutation.KeyRangeSet;

/** Iterates over the keys of one run of a {@link KeyOrderIndex} in a range. Not thread-safe. */
final class RunCursor {
    private final EntryArena arena;
    private final int[] run;
    private final boolean reverse;
    private int fromInclusive;
    private int toExclusive;
    private Bytes key = Bytes.EMPTY;

    RunCursor(EntryArena arena, int[] run, ColumnFamily family, KeyRange range, boolean reverse) {
        this.arena = arena;
        this.run = run;
        this.reverse = reverse;
        this.fromInclusive = countBelow(family, range.startInclusive());
        this.toExclusive = countBelow(family, KeyRangeSet.endOf(range));
    }

    private int countBelow(ColumnFamily family, Bytes bound) {
        int low = 0;
        int high = run.length;
        while (low < high) {
            int middle = (low + high) >>> 1;
            if (arena.compare(run[middle], family, bound.unsafeArray()) < 0) {
                low = middle + 1;
            } else {
                high = middle;
            }
        }
        return low;
    }

    /** Moves to the first or next key, and returns false if there is none. */
    boolean next() {
        if (fromInclusive >= toExclusive) {
            return false;
        }
        key = arena.key(run[reverse ? --toExclusive : fromInclusive++]);
        return true;
    }

    Bytes key() {
        return key;
    }
}
