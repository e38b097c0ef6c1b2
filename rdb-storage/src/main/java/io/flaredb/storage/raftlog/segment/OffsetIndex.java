package io.flaredb.storage.raftlog.segment;

import java.util.Arrays;
import org.jspecify.annotations.Nullable;

/**
 * Where entries of consecutive indexes are. Two arrays of numbers: a log has up to millions of
 * them. Not thread-safe.
 */
final class OffsetIndex {
    private static final int FEW = 16;

    private final long first;
    private int count;
    private long[] positions; // 0: not known
    private int[] sizes;

    /**
     * @param position see {@link RecordHeader#position}
     * @param sizeBytes of the record
     */
    record Place(long position, int sizeBytes) {}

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

    /** Entries that are somewhere. */
    static OffsetIndex unknown(long first, int count) {
        return new OffsetIndex(first, count, new long[count], new int[count]);
    }

    /** Index of the first one, or of the first one there will be. */
    long first() {
        return first;
    }

    /** Index behind the last one. */
    long end() {
        return first + count;
    }

    boolean contains(long index) {
        return Long.compareUnsigned(index - first, count) < 0;
    }

    /** Null: it is none of them. */
    @Nullable Place find(long index) {
        if (!contains(index)) {
            return null;
        }
        int at = (int) (index - first);
        return new Place(positions[at], sizes[at]);
    }

    void add(long position, int sizeBytes) {
        if (count == positions.length) {
            int more = Math.max(FEW, count + count / 2);
            positions = Arrays.copyOf(positions, more);
            sizes = Arrays.copyOf(sizes, more);
        }
        positions[count] = position;
        sizes[count] = sizeBytes;
        count++;
    }

    /** An entry of these is somewhere else from now on; returns where it was. */
    Place move(long index, long position) {
        int at = (int) (index - first);
        Place before = new Place(positions[at], sizes[at]);
        positions[at] = position;
        return before;
    }

    /**
     * Says where an entry is.
     *
     * @return false: it is none of these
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

    /** A copy of those from {@code from} on and below {@code to}. */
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
