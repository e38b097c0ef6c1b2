package io.flaredb.bytes;

import java.util.Arrays;

/**
 * An immutable half-open range of keys in unsigned lexicographic order.
 *
 * @param startInclusive the lower bound; empty means no lower bound
 * @param endExclusive the upper bound; empty means no upper bound
 */
public record KeyRange(Bytes startInclusive, Bytes endExclusive) {
    /** The range that contains all keys. */
    public static final KeyRange ALL = new KeyRange(Bytes.EMPTY, Bytes.EMPTY);

    /**
     * Returns the range of all keys that start with {@code prefix}, including the prefix itself. An
     * empty prefix matches all keys.
     */
    public static KeyRange startingWith(Bytes prefix) {
        byte[] end = prefix.toByteArray();
        int size = end.length;
        while (size > 0 && end[size - 1] == (byte) 0xff) { // 0xff cannot be incremented
            size--;
        }
        if (size > 0) {
            end[size - 1]++;
        }
        return new KeyRange(prefix, Bytes.wrap(Arrays.copyOf(end, size)));
    }

    public boolean contains(Bytes key) {
        return key.compareTo(startInclusive) >= 0
                && (endExclusive.isEmpty() || key.compareTo(endExclusive) < 0);
    }

    /** Returns whether the range is bounded and its start is not less than its end. */
    public boolean isEmpty() {
        return !endExclusive.isEmpty() && startInclusive.compareTo(endExclusive) >= 0;
    }

    /** Returns the intersection of the two ranges, which may be empty. */
    public KeyRange intersect(KeyRange other) {
        Bytes start =
                startInclusive.compareTo(other.startInclusive) >= 0
                        ? startInclusive
                        : other.startInclusive;
        Bytes end;
        if (endExclusive.isEmpty()) {
            end = other.endExclusive;
        } else if (other.endExclusive.isEmpty()) {
            end = endExclusive;
        } else {
            end =
                    endExclusive.compareTo(other.endExclusive) <= 0
                            ? endExclusive
                            : other.endExclusive;
        }
        return new KeyRange(start, end);
    }
}
