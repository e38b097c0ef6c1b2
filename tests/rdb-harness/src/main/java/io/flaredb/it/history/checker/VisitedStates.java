package io.flaredb.it.history.checker;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.BitSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * The configurations that a search has visited: the placed operations and the resulting state.
 *
 * <p>If two configurations differ only in operations with an unknown outcome, the one that placed a
 * subset of them subsumes the other. Without this rule, each unknown operation would double the
 * number of configurations.
 */
final class VisitedStates<S> {
    private static final int POINT_BYTES = 300; // key, state, map entry, list and search step

    /**
     * A set of placed operations and a state. Completed operations are placed almost in call order,
     * so the set is stored as a prefix and a few extra bits.
     *
     * @param prefix number of operations before the first unplaced one
     * @param beyond the placed operations after the prefix; see {@link BitSet#toLongArray}
     */
    private record Point<S>(int prefix, long[] beyond, S state) {
        @Override
        public boolean equals(Object other) {
            return other instanceof Point<?> point
                    && prefix == point.prefix
                    && Arrays.equals(beyond, point.beyond)
                    && state.equals(point.state);
        }

        @Override
        public int hashCode() {
            return (prefix * 31 + Arrays.hashCode(beyond)) * 31 + state.hashCode();
        }
    }

    private final Map<Point<S>, List<long[]>> unknownsByPoint = new HashMap<>();
    private long sizeBytes;

    /**
     * Adds a configuration, and returns false if it or one that subsumes it was visited before.
     *
     * @param prefix index of the first unplaced completed operation
     */
    boolean add(BitSet known, int prefix, BitSet unknown, S state) {
        long[] beyond = known.get(prefix, Math.max(prefix, known.length())).toLongArray();
        long[] used = unknown.toLongArray();
        List<long[]> before =
                unknownsByPoint.computeIfAbsent(
                        new Point<>(prefix, beyond, state), _ -> new ArrayList<>(1));
        for (long[] each : before) {
            if (isSubset(each, used)) {
                return false;
            }
        }
        before.removeIf(each -> isSubset(used, each));
        before.add(used);
        sizeBytes += POINT_BYTES + 8L * (beyond.length + used.length);
        return true;
    }

    /** Returns the estimated size of all configurations ever added. */
    long sizeBytes() {
        return sizeBytes;
    }

    private static boolean isSubset(long[] small, long[] large) {
        if (small.length > large.length) {
            return false; // the last word of a BitSet array is never 0
        }
        for (int i = 0; i < small.length; i++) {
            if ((small[i] & ~large[i]) != 0) {
                return false;
            }
        }
        return true;
    }
}
