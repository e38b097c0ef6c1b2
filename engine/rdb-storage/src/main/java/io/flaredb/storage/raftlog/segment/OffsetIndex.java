package io.flaredb.storage.raftlog.segment;

import java.util.Arrays;
import org.jspecify.annotations.Nullable;

/**
 * Maps a range of consecutive log indexes to record locations. It uses two primitive arrays because
 * a log can have millions of entries. Not thread-safe.
 */
final class OffsetIndex {
    private static final int MIN_CAPACITY = 16;

    private final long first;
    private int count;
    private long[] positions; // 0 if unknown
    private int[] sizes;

    /**
     * The location of a record.
     *
     * @param position see {@link RecordHeader#position}
     * @param sizeBytes the size of the record, including header and padding
     */
    record RecordLocation(long position, int sizeBytes) {}

    interface Visitor {
        void visit(long index, long position, int sizeBytes);
    }

    OffsetIndex(long first) {
        this(first, 0, new long[0], new int[0]);
    }

    private OffsetIndex(long first, int count, long[] positions, int[] sizes) {
        this.first = first;
        this.count = count;
        this.positions = positions;
        this.sizes = sizes;
    }

    /** Creates an index of {@code count} entries whose locations are not yet known. */
    static OffsetIndex unknown(long first, int count) {
        return new OffsetIndex(first, count, new long[count], new int[count]);
    }

    /** Returns the first index or, if this is empty, the index of the next entry. */
    long first() {
        return first;
    }

    /** Returns the index after the last entry. */
    long end() {
        return first + count;
    }

    boolean contains(long index) {
        return Long.compareUnsigned(index - first, count) < 0;
    }

    /** Returns the location of an entry, or null if the index is out of range. */
    @Nullable RecordLocation find(long index) {
        if (!contains(index)) {
            return null;
        }
        int at = (int) (index - first);
        return new RecordLocation(positions[at], sizes[at]);
    }

    void add(long position, int sizeBytes) {
        if (count == positions.length) {
            int capacity = Math.max(MIN_CAPACITY, count + count / 2);
            positions = Arrays.copyOf(positions, capacity);
            sizes = Arrays.copyOf(sizes, capacity);
        }
        positions[count] = position;
        sizes[count] = sizeBytes;
        count++;
    }

    /** Updates the position of a relocated entry and returns its previous location. */
    RecordLocation move(long index, long position) {
        int at = (int) (index - first);
        RecordLocation before = new RecordLocation(positions[at], sizes[at]);
        positions[at] = position;
        return before;
    }

    /**
     * Sets the location of an entry.
     *
     * @return false if the index is out of range
     */
    boolean locate(long index, long position, int sizeBytes) {
        if (!contains(index)) {
            return false;
        }
        int at = (int) (index - first);
        positions[at] = position;
        sizes[at] = sizeBytes;
        return true;
    }

    /** Returns a copy of the range from {@code from} (inclusive) to {@code to} (exclusive). */
    OffsetIndex between(long from, long to) {
        int start = (int) (from - first);
        int stop = (int) (to - first);
        return new OffsetIndex(
                from,
                stop - start,
                Arrays.copyOfRange(positions, start, stop),
                Arrays.copyOfRange(sizes, start, stop));
    }

    void forEach(Visitor visitor) {
        for (int i = 0; i < count; i++) {
            visitor.visit(first + i, positions[i], sizes[i]);
        }
    }
}
